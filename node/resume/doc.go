// Package resume implements a connection that can move from one underlying connection, its carrier,
// to another without losing, repeating or reordering a byte.
//
// Each end keeps the frames that it has sent until the other end has read them, and sends them
// again on a new carrier. The receiver drops those that it already has. So a move is always safe,
// also if the old carrier still works or delivers its frames late.
//
// One end decides to move and calls Move, and the other calls Follow. A silent carrier only makes
// the connection wait. An error of the present carrier ends it, so that the exit of the other
// process is noticed as quickly as with TCP.
//
// The caller authenticates carriers and matches them to connections. Closing one must not block.
//
// Concurrency: everything is safe for concurrent use.
package resume
