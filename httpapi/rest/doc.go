// Package rest holds what all OpenStack services of Kilonova share: authentication, request
// decoding, replies and errors.
//
// A handler decodes, proposes and replies:
//
//	req, err := rest.DecodeStrict[createRequest](r)    // size and depth are limited before parsing
//	res, err := rest.Change(r, s.backend, &cluster.PutFlavor{...})
//	view, err := rest.View(r, s.backend)               // includes the change
//	rest.Reply(w, http.StatusOK, render(view, res))
//
// Every error is sent by the Fail method of the service's error format (NovaErrors, KeystoneErrors,
// GlanceErrors, NeutronErrors and so on). The table in status.go maps its code to an HTTP
// status. An error without a code is an internal error: it is logged with the request ID, and the
// client sees only that ID.
//
// Service wraps a service in RequestID, accessLog and Recover, from the outside in. Authenticate
// wraps the routes that need a token.
//
// A request sees one linearizable view. Authenticate takes it, View returns the same one, and after
// Change, View returns one that includes the change. A request that asks for stale reads gets this
// node's latest view, however old it is.
//
// If a client sends an Idempotency-Key, the request's commands get the same IDs on every retry, and
// the state remembers their results. A handler that creates something must therefore show the ID in
// Result.IDs, not the ID that it proposed.
//
// The package relies on a Backend that reads and changes the cluster state. It knows nothing about
// nodes, Raft or libvirt.
//
// Concurrency: everything is safe for concurrent use, and a Caller is immutable. The data of one
// request (its view, caller and body digest) belongs to the goroutine that serves it.
//
// Testing: the tests use httptest and the in-memory Backend of package resttest.
package rest
