// Package hostnet builds a host's networks, routers and load balancers in the Linux kernel.
//
// A Host is told what the machine should have, as values of package spec, and drives the packages
// below this one:
//
//   - vswitch builds each network's namespace, with its bridge, uplink, ports and security groups.
//   - fence announces the external addresses that the host holds, and silences former holders.
//   - services answers the guests' DHCP, DNS and metadata requests and advertises routers.
//   - provider reads the operator's bridges, follows the host's links, and probes the gateways of
//     provider networks.
//   - droplog logs the packets that security groups drop.
//   - routing builds each router's namespace, with its routes and address translation.
//   - balancer builds each load balancer's namespace, and checks the health of its members.
//   - haproxy runs the HAProxy of a load balancer whose listeners need one.
//   - neighbors and limits keep one project from filling the kernel tables that all namespaces share.
//
// Packages netns and nftquery are their access to the kernel. None of them knows the replicated
// state. What they build outlives the daemon, and a new daemon adopts it.
// docs/design/networking.md explains the design.
//
// Three more packages are used without a Host: probe finds faults of the hosts' own network, ipsec
// encrypts the tunnels, and hostaddr holds the virtual API address.
//
// The methods of Host are safe for concurrent use. The tests of the packages below need root, and
// send packets only between namespaces that they made.
package hostnet
