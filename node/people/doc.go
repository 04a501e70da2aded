// Package people has the leader's loop for users and roles. It rechecks the users of LDAP directories,
// so that one who is disabled or deleted there loses access here, and it creates the role operator
// once all nodes know it.
//
// A directory that cannot be asked changes nothing but the provider's Fault. A pass that finds no
// change proposes nothing. Each directory and each user is judged alone. A user whose entry cannot be
// judged loses the login at once, and one whose searches keep failing after maxUnchecked.
//
// Concurrency: Run is called once for each term of leadership.
//
// Testing: the tests here use a fake directory in virtual time, and e2e/people uses real ones.
package people
