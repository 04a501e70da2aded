// Package vswitch makes the kernel match a spec.Network.
//
// A network is a namespace with a bridge, an uplink and one veth for each local port. The bridge's
// forwarding entries for ports are static, so no guest can take another port's traffic. A guest's
// tap stays in the host's namespace, where libvirt opens it, and two tc redirects join it to its veth.
//
// The table "bridge vswitch" checks the source addresses of guests in the prerouting hook, at
// priority -300, and applies security groups in the forward hook. It drops the frames of links that
// it does not know. The table "inet vswitch" exists only while the network has a stateful port. It
// sees the bridge's packets through br_netfilter, and marks replies with spec.MarkReply. It also
// limits the connections of each port. The input and output hooks of the bridge family, and the
// addresses of the bridge, belong to package services.
//
// The kernel does all forwarding, so traffic continues while the daemon is not running. All methods
// are safe for concurrent use. They need root, and the program nft.
//
// The tests send real packets between the namespaces of package hostnettest.
package vswitch
