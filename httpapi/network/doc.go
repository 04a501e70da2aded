// Package network serves OpenStack's Networking API v2.0 (Neutron): networks, subnets, ports,
// security groups, routers, floating IPs with port forwardings, address groups, subnet pools,
// address scopes, RBAC policies, agents and quotas. The list of extensions shows what is supported.
//
// The package only decodes, validates and renders. The nodes build the networks, serve DHCP and
// enforce security groups from the cluster's state. A collection (collection.go) provides the
// handlers that resources share, and package listing cuts the pages.
//
// The type of an error that Apply returns is its cluster.Error.Reason, or else follows from its
// code. The message plays no part.
//
// Names and limits are checked again, and addresses are allocated, when a command is applied.
//
// Concurrency: the router is safe for concurrent use.
package network
