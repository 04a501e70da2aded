// Package guestexec defines a command that a guest's agent runs, its result and its limits. The API,
// the calls between nodes and the hypervisor drivers share these types.
//
// A request and its result may hold secrets, so neither belongs in a log, an event or the state.
package guestexec
