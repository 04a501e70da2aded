// Package events tests the event log, its streams and webhooks on three processes with the simulated
// driver. It runs in "make test-e2e".
package events
