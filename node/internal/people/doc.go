// Package people has the leader's loop for users and roles. It rechecks the users of LDAP directories,
// so that one who is disabled or deleted there loses access here, and it creates the role operator
// once all nodes know it.
//
// A directory that cannot be asked changes nothing but the provider's Fault. A pass that finds no
// change proposes nothing.
//
// Concurrency: Run is called once for each term of leadership.
//
// Testing: e2e/people runs it against real directories.
package people
