// Package guestio gives API clients access to guests: console logs, interactive consoles,
// diagnostics, password changes and crash dumps.
//
// A client may call any node. A Service handles the request with the local hypervisor if the guest
// runs on this node, and otherwise forwards it to the guest's node, whose Local handles it.
//
// # Guarantees
//
// Driver errors reach clients and peers as errors with a code; their details are logged on the
// guest's node. A node limits the number of open consoles of its guests, and the size of a console
// log that it sends. The package never changes the replicated state.
//
// # Concurrency
//
// A Service is safe for concurrent use. Close ends the open consoles of this node's guests.
//
// # Testing
//
// The tests use a fake driver whose consoles are pipes and whose calls can be made to fail.
package guestio
