// Package directory asks an LDAP server or Active Directory about users: who they are, whether their
// account is disabled, which groups they are in at any depth, which mappings mean those groups, and
// whether a password is theirs.
//
// Every connection uses TLS with a verified certificate. Text from users is escaped before it enters a
// filter. An empty password is never sent, because a server takes that for an anonymous login and
// reports success (RFC 4513, section 5.1.2). Referrals are not followed.
//
// A failure of a server is never taken for an answer: ErrNoUser and ErrPassword come only from requests
// that the server has completed. An account whose state cannot be read has a User.Problem.
//
// Concurrency: a Client is safe for concurrent use, and a Conn is not.
//
// Testing: e2e/people runs against Samba's domain controller and OpenLDAP.
package directory
