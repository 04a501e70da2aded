// Package compute serves OpenStack's compute API, Nova v2.1 with microversions 2.1 to 2.96.
//
// The API's server is the cluster's instance. A handler reads a view of the replicated state,
// validates the request with Nova's error messages (package schema), and proposes one command.
// Handlers keep no state between requests. routes.go lists every path with its policy rule and
// microversions, and actions.go lists the server actions. Each resource has its own file. The
// request handling shared with package volume is in package osapi.
//
// Paths, status codes, bodies and error texts match Nova's, so Nova's clients work unchanged. A
// change is answered with 200 or 202 only after it is committed. Another project's resource is a
// 404. An unsupported feature is refused with an explanation, and is never accepted and ignored.
//
// Unlike Nova, the service refuses user_data that is not base64, and the cost of a page of servers
// does not depend on its position.
//
// It relies on a rest.Backend for the state, and on the small interfaces in Config for what the
// state does not hold, such as which nodes are alive and a guest's console log.
//
// Concurrency: a Router serves any number of requests at once and starts no goroutines.
//
// Testing: the handlers run in process against the Backend of package resttest. The files in
// testdata hold the shapes (members and their types) of a real Nova's responses.
package compute
