// Package ui runs the web UI's browser tests, which are in the folder web/tests, against the UI that
// is embedded in the program.
//
// Each of those files starts its own cluster with the simulated driver, and drives Chromium through
// Playwright. "make test" runs TestFirstSteps, and "make test-ui" all tests, one of them with a real
// guest. KILONOVA_SCREENSHOTS names a directory for a picture of every screen.
package ui
