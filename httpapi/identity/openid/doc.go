// Package openid is the OpenID Connect client of the identity service. It turns an authorization
// code or a bearer token into what the provider states about the user.
//
// It keeps no state about a login, so one node can begin a login and another can finish it. It
// caches only each provider's discovery document and keys, for ten minutes. A token that is signed
// with an unknown key makes it fetch the keys again.
//
// An error is a *cluster.Error. Unauthorized means that the code or token is not valid, and
// Unavailable that the provider did not give a usable answer. No error contains a token, a code or
// the client secret.
//
// Concurrency: Clients is safe for concurrent use. A call waits at most ten seconds, and only a
// limited number of calls wait for one provider.
//
// Testing: the tests of package identity run it against mockoidc and go-oidc's oidctest.
package openid
