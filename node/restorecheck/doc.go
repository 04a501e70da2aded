// Package restorecheck runs restore tests: it boots the backup of a server on isolated networks, and
// records whether the guest comes up.
//
// The leader runs one test at a time. It creates the server, ends a test that takes too long, and removes
// the server, its volumes and its networks. The server's node watches the guest and reports success.
// Both loops are level-triggered, so a new leader continues a test, with a new time limit.
package restorecheck
