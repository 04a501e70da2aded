// Package routing builds the routers of one host, each in a network namespace of its own.
//
// The switches create a router's ports. This package adds the transit tunnel, addresses, neighbours,
// routes, policy rules and address translation. The kernel does all the forwarding:
//
//   - Packets between internal networks are routed on the sender's host. Each host sees only one
//     direction of a connection, so these packets are not tracked.
//   - Packets to the outside cross the transit tunnel to the gateway host, which translates their
//     source if SNAT is on. Replies are routed straight into the internal network.
//   - Packets from a fixed address whose floating IP is held here leave by that floating IP's port.
//     A firewall mark selects the port's routing table.
//   - Packets from inside to a floating IP take the external network even if this host holds it, so
//     a connection looks the same wherever its two ends run, and survives their migration.
//
// IPv6 is routed and never translated. docs/design/external-addresses.md has the limits.
//
// The methods of Routers are safe for concurrent use. The tests need root.
package routing
