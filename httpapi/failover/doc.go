// Package failover decides whether a cluster and a server can have failover, and which metadata a
// server needs for it. Every way to ask for HA uses it: a new server, a change, a clone, and a
// project's default.
//
// Its functions only read a view, and are safe for concurrent use. They look at what lasts, such as
// the number of hosts and the kinds of disks, and not at which hosts are up or have capacity now.
package failover
