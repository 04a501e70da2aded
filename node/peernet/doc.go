// Package peernet implements the peer port: one TLS listener for the Raft, HTTP and join traffic
// between nodes.
//
// ALPN selects the protocol. Raft and the peer HTTP API require, on both ends, a certificate with
// the role peer of a node that the cluster knows. Joining requires no client certificate, because a
// new node has none yet, and reaches only the join handler. Everything else is refused in the
// handshake.
//
// A node with a data address listens on both of its links, and also speaks the protocol of package
// links, which has the same requirements as Raft.
//
// The package relies on a Trust that knows the current members, and on Credentials that can be
// renewed while the port is open.
//
// Concurrency: everything is safe for concurrent use. Close ends the accept loop and waits for it.
package peernet
