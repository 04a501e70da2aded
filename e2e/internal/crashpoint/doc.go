// Package crashpoint enumerates the cases of the crash tests. A Case says which Fault is injected
// the nth time that a daemon reaches a crash point (a failpoint) during an operation.
//
// A crash test runs each operation once without faults, reads from the failpoint traces which
// points it reached, and then runs the cases that All returns for them. Package crash does so with
// simulated guests and package ops with real ones. They inject the faults and check the results.
//
// A Schedule deals the cases into waves, repeats those whose fault was not injected, and fails the
// test for each that remains without a declared reason. Everything is safe for concurrent use.
package crashpoint
