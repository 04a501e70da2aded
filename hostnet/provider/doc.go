// Package provider observes what connects a host to its provider networks. The operator owns these
// links and may change them at any time.
//
// ReadBridge describes a provider bridge: its MTU, spanning tree, VLANs and ports. WatchLinks
// reports changes of the host's links as the kernel announces them. Gateways asks each provider
// network's gateway for an answer, because a bridge that looks healthy may lead nowhere.
// Announce tells the site's switches where the host's ports are after a bond's failover.
//
// Only Bridge.Admit changes the kernel. A Bridge is a snapshot, and Gateways is safe for concurrent
// use. The tests that need root send packets only between namespaces that they made.
package provider
