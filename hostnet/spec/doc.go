// Package spec describes the networks, routers and load balancers that one host should have.
//
// The types are plain data. A planner derives them from the replicated state, and the other packages
// below hostnet make the kernel match them. Slices are in a stable order, so equal states give
// deeply equal values. Nothing may change a value after it was planned.
//
// IDs are the UUIDs of the state's records. They are the only text that reaches names of links,
// namespaces and nftables objects, and they do so only through the functions in names.go.
package spec
