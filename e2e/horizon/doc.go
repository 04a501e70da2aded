// Package horizon tests Kilonova with OpenStack's dashboard. It starts Debian's openstack-dashboard
// against three nodes with simulated guests, with the settings that docs/operations/horizon.md gives.
// Chromium then creates a user, a volume, a server, a network, a router and a floating IP, and opens
// every panel. The package has only tests.
//
// "make horizon" installs the packages and runs the test in a network namespace of its own, so that
// the browser can reach nothing but the loopback addresses. It needs root.
package horizon
