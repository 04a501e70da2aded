// Package nbdstream inspects and changes the Network Block Device traffic between QEMU and qemu-nbd
// while a disk is mirrored.
//
// Some parts only parse bytes that the caller forwards. Replies detects error replies, so that the
// caller can withhold them from QEMU. Backlog tracks whether requests are waiting for a reply, and
// IsDisconnect recognizes a clean disconnect. Replies and Backlog give the same result however a
// stream is split into pieces, and buffer only one header at a time. They are not safe for concurrent
// use, and both have fuzz tests.
//
// Other parts send and answer requests themselves. Ahead sends early copies of a mirror's writes.
// Diverter and Comparing take a build's large writes out of the stream. Spread uses several
// connections to the server, and Durable has each write synced before its reply.
package nbdstream
