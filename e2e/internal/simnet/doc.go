// Package simnet sends real packets through a cluster's networks without virtual machines.
//
// A daemon with "--driver sim --sim-networks" builds its networks in the kernel, and leaves the far
// end of each guest port's veth pair in the host's namespace. A Guest takes that end into a network
// namespace of its own, so it has a real network stack and costs a few milliseconds.
//
// A Client creates projects, networks, routers and servers through the public API. An Endpoint, which
// is a Guest or the lab's outside, answers requests, pings and measures throughput. Holders and
// Footprint tell what the hosts' kernels do and contain.
//
// All traffic stays in the lab. The namespaces have no names or mounts, so they end with the process.
// The package needs root. The tests in e2e/routers exercise it.
package simnet
