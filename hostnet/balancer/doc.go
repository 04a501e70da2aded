// Package balancer runs the load balancers of one host.
//
// Each load balancer has a network namespace with one link, which the switch of its network
// creates. nftables translates the destination of a new connection to a member, and its source to
// the virtual IP, so that answers return through the load balancer from wherever the member is.
// The kernel forwards without the daemon. Only health checks stop with it.
//
// Connection tracking holds the choice of the member, so loading new rules does not affect existing
// connections. After each load, the package deletes the entries of those connections that the new
// rules would not allow. The next packet of such a TCP connection is answered with a reset, and the
// next one of a UDP flow goes to another member.
//
// A listener that the kernel cannot serve is not translated, and reaches the namespace's HAProxy; see
// package haproxy. The rules still admit and count its clients, and the same health checks decide
// which members it uses. If HAProxy refuses a spec, the whole load balancer stays as it was.
//
// Health checks open their sockets in the load balancer's namespace and resolve no names, so they
// reach only what the load balancer's port reaches.
//
// Methods are safe for concurrent use with different IDs. The tests need root.
package balancer
