// Package client is the client of Kilonova's API, which the command line, the import and the tests
// share. It also works with other OpenStack clouds.
//
// LogIn returns a Cloud, whose requests are retried while the cluster has no leader or is
// overloaded, and go to another node when theirs fails. A write carries an idempotency key, so the
// cluster applies it once.
//
//   - A Service sends requests to one of OpenStack's services, and List reads all pages of a list.
//   - A Conn sends requests to any path below a URL, and Call and CallWith use it for the declared
//     routes of /cluster/v1. Local returns one for a node's socket. One that is written as a literal
//     sends each request once, to the node that it names.
//   - Wait polls until something is done, and outlasts a change of leader.
//
// A refusal is an *Error. Its status and its cause are for programs, and its text is for people.
//
// A Cloud, a Service and a Conn are safe for concurrent use while their fields do not change.
package client
