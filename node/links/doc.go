// Package links spreads a node's connections over its management link and its data link, and moves
// them when a link fails or returns.
//
// Two nodes that both have a data address agree on the protocol Proto in the TLS handshake. Their
// connections are those of package resume, so Raft, HTTP and disk streams notice a move only as a
// delay. With any other node, a connection is plain TLS on the management link.
//
// The node that dialed a connection moves it. It probes both links to that peer, and judges them by
// TCP's acknowledgements. The peer's kernel sends those, so a busy or stopped daemon is not taken
// for a dead link.
//
// Concurrency: everything is safe for concurrent use. Close waits for all goroutines.
package links
