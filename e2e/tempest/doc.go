// Command tempest runs Tempest, OpenStack's own test suite, against a cluster.
//
// It starts three nodes with simulated hypervisors on a free subnet of loopback addresses, creates
// what Tempest needs (two images, two flavors, two networks), writes tempest.conf, and runs the
// tests that a regular expression selects. Each parallel worker uses a different node, of which the
// first is the leader.
//
// It compares the results with expected.txt, which lists the tests that are known to fail or to be
// skipped, each with a reason. An unlisted test that fails or is skipped is an error, and so is a
// listed test that passes.
//
// Features that Kilonova lacks (trunks, managing existing volumes) are switched off in tempest.conf, as in
// any cloud. Tempest then skips their tests, and expected.txt lists each. The command asks the
// cloud which features it has, so a new feature is tested at once, and its line in the list becomes
// an error.
//
// "make tempest" and "e2e/tempest/run REGEX" install what is missing and run the command. Without
// an expression it runs all tests of the services that Kilonova has. It needs Debian's
// python3-tempest (scripts/deps installs it) and a built kilonova program, but no root. It leaves
// nothing behind except the logs of a failed run.
//
// "make test-e2e" runs a subset that covers every service in under three minutes, as does
//
//	KILONOVA_BIN=$PWD/bin/kilonova go test ./e2e/tempest
//
// That test fails without the program or Tempest. With -short only the unit tests run.
package main
