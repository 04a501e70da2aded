// Package slowness has the rules that explain why a server is slow, for `kilonova server why`.
//
// The rules are pure. They read a view and the usage that the caller has fetched from the server's
// host, and use no clock or I/O. They show hosts and other projects' servers only to administrators.
// docs/reference/usage.md lists the causes and their thresholds.
//
// An Inquiry belongs to one goroutine. The rules are tested through their route, in package clusterapi.
package slowness
