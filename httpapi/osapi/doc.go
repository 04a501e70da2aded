// Package osapi holds the request handling that the compute (Nova) and volume (Cinder) services
// share: microversion negotiation, the per-request state, the optional project ID in the path, and
// JSON scalars that clients may send in more than one type. The cluster API takes Nova's status of a
// server from here.
//
// Where Nova and Cinder answer differently, the difference stays in the service or has a type of
// its own here. Error messages use OpenStack's wording.
//
// Concurrency: a Call belongs to the goroutine that serves its request. Everything else is safe for
// concurrent use.
package osapi
