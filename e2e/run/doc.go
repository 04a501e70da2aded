// Command run is what "make run" starts. It creates a Kilonova cluster of several hosts on this
// machine, boots two guests on a private network behind a router, logs in to one through its
// floating IP, and keeps them running until Ctrl-C. It prints each step, and uses the stock
// openstack client as a user would.
//
// It removes everything that it created when it exits. The next start, or --sweep, removes what a
// kill -9 left behind. --check fails if anything was left behind, for continuous integration.
//
// It needs packages lab, guest and cloud, and a built kilonova program.
//
// "go test ./e2e/run", as root and with KILONOVA_BIN set, runs the command and then the tour in the
// README. That test is part of "make test-e2e".
package main
