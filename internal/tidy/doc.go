// Package tidy holds the tests that check the repository itself: which package may import which,
// size limits, doc comments, vocabulary, log messages, links in the docs, and that every decoder
// has a fuzz test and every security promise a test. Each failure says what to do instead, and
// each rule has an example that fails (examples_test.go). The package has no code but tests, which
// run in the repository's root.
package tidy
