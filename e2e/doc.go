// Package e2e has no code. Its folders test the kilonova program as users run it: on several hosts,
// with libvirt and QEMU guests where guests matter, and with the stock clients.
//
// Each folder is a test suite, named after its subject, except for three: run and bench are the
// programs behind "make run" and "make bench", and smallguest gives the libvirt driver's tests a
// guest. docs/testing.md says which make target runs which suite.
//
// The libraries are in e2e/internal. Most suites use harness, which is built on lab (hosts), guest
// (guest images) and cloud (a cluster on those hosts). They log in with testlogin, and send their
// requests with package client.
//
// To run one test, as root:
//
//	KILONOVA_BIN=$PWD/bin/kilonova go test ./e2e/ops -run TestMoves -v
package e2e
