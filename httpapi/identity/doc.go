// Package identity serves Keystone v3: tokens, users, projects, roles, application credentials,
// trusts, EC2 credentials, the catalog, and single sign-on by OpenID Connect.
//
// Tokens are signed with the cluster's Ed25519 keys. A token holds the user, scope and expiry, but
// no roles: those are looked up in the state on every use. A token therefore becomes invalid as
// soon as its user, project, application credential or last role is removed, its user's password
// changes, or it or a token that it derives from is revoked. Every node reaches that result without
// asking another one.
//
// A derived token never outlives its parent. A token from an application credential has at most the
// credential's roles in the credential's project, and rest.Authenticate enforces the credential's
// access rules. A token from a trust or an EC2 credential cannot be exchanged for another token.
// Any other token of a project or a domain can be exchanged for another scope of its user, unless
// Config.NoRescope is set.
//
// Passwords are stored as argon2id PHC strings. At most two are hashed at a time, with a short
// queue. A node remembers a keyed hash of a right password for five minutes, for its client
// address. An unknown user takes as long to refuse as a wrong password. Failed logins are
// rate-limited per user and client address, and per address.
//
// A role is assigned to a user or a group on a project, a domain or the system, and may be
// inherited by subprojects. The admin role makes an administrator of the whole cloud, wherever it
// is assigned. The domain "default" always exists and cannot be renamed or disabled. The cluster
// generates the catalog entries of its own services, with the address at which the client reached
// this node. Administrators register other services.
//
// The package reads and changes the state through a rest.Backend.
//
// Concurrency: all exported functions and methods are safe for concurrent use.
//
// Testing: the handlers run in process over resttest's Backend. The recorded response shapes are in
// testdata.
package identity
