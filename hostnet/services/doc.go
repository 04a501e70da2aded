// Package services answers a guest's DHCP, DHCPv6, router solicitations, DNS queries and metadata
// requests on the guest's own host.
//
// A guest is identified by its port, never by the addresses in its packets. The table "bridge
// services" in the network's namespace marks each request with the interface index of the port that
// it came from, limits its rate, and redirects it to the bridge. It drops every other frame from or
// to a service address, so nothing from the uplink is answered and no request leaves the host.
//
// TCP and ICMP echo requests go to the kernel, which copies the mark to its replies. The bridge's
// only route leads to the broadcast MAC, and the output chain passes a reply to the marked port
// alone and fills in the guest's MAC. All other requests, including ARP and neighbour solicitations,
// are read from one packet socket, and their replies are written directly to the port's link. The
// namespace therefore has no neighbour cache that a guest could fill or poison, and no reply
// depends on checksum offload.
//
// There are no leases to store: every reply follows from the spec. A network with guests costs
// three sockets and three goroutines, and one without costs nothing.
//
// The package relies on vswitch for the namespace, the bridge and the links, and on Linux 5.19 for
// SO_RCVMARK. The tests that use the kernel need root.
package services
