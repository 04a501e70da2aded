// Package nbdstream inspects the Network Block Device traffic between QEMU and qemu-nbd while a disk is
// mirrored. It is neither a client nor a server: it only parses bytes that the caller forwards.
//
// Replies detects error replies, so that the caller can withhold them from QEMU. Backlog tracks
// whether requests are waiting for a reply. IsDisconnect recognizes a clean disconnect.
//
// Replies and Backlog give the same result however a stream is split into pieces, and buffer only
// one header at a time. They are not safe for concurrent use. Both parsers have fuzz tests.
package nbdstream
