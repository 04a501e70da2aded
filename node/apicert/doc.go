// Package apicert reads the operator's certificates for the API, from the cluster's state and from
// files, and reloads them when they change.
//
// A Source polls the files by name, so it notices a file that is rewritten, renamed into place, or
// reached through a symbolic link that was replaced. It only ever serves a certificate together
// with its key. While the files are unreadable or do not fit, the last good pair stays in use.
//
// Concurrency: a Source and a Stored are safe for concurrent use. Run is called from one goroutine.
//
// Testing: the time is a parameter of each check, and the tests generate their certificates.
package apicert
