// Package upgrade tests rolling upgrades from the last release, which it compiles from the repository's
// history. It runs in "make test-e2e".
package upgrade
