// Package guards holds the guards that the routes of the API declare in routes.txt: an admission
// class, and how server locks apply. Package rest enforces them. They are apart from the routers
// because a request is admitted before it is authenticated and routed.
//
// Package clusterapi hands its routes in with Declare while it is initialized, so every program
// that can serve those routes has their guards.
//
// The version gate and the last-copy check of a route are those of the commands that it proposes.
//
// Concurrency: everything but Declare is safe for concurrent use.
//
// Testing: a test in package httpapi compares the declarations with the routers, in both directions.
package guards
