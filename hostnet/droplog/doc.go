// Package droplog writes the packets that security groups drop to the daemon's log.
//
// The rules of package vswitch send the headers of those packets to a netfilter log group in the
// network's namespace, at a limited rate for each port. A Logger listens there while the network has
// a port with spec.Guest.LogDrops, and limits the rate of the whole host. Packets that are dropped
// while the daemon is stopped are not logged.
//
// The methods of Logger are safe for concurrent use on different networks.
package droplog
