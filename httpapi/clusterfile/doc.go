// Package clusterfile writes a cluster's configuration as one YAML file, and makes a cluster match one.
//
// Each section of the file is a kind: a Go type whose tags describe its keys, a function that reads
// an object of that type from a view, and one that changes it. The reader, the writer, the comparison
// and the JSON Schema all follow from the types.
//
// The package proposes no command of its own. It changes the cluster only through requests to the
// API's handlers, with the caller's credentials, so every change has its usual checks and its event.
// A plan is a rehearsal: the same requests go to handlers that work on a fork of the view, and each
// step says how an object there differs afterwards. So a plan finds what the handlers would refuse,
// and a value that they only spell differently is no change. Running a plan is not atomic, but a
// second plan for the same file has only the steps that are left.
//
// A File and a Plan belong to one goroutine.
package clusterfile
