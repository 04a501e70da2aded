// Package routers tests routers, floating IPs and load balancers from the public API down to packets.
//
// Three lab hosts run real daemons that build real networks, and the guests are network namespaces;
// see package simnet. The tests need root and the build tag "long". "make test-networks" runs them.
package routers
