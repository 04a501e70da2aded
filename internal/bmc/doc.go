// Package bmc reads and switches a host's power through its baseboard management controller, over
// Redfish (DMTF DSP0266) or IPMI 2.0.
//
// A Session sends nothing after its context has ended. Errors hold neither the password nor the body
// of an answer, which could repeat it. A Session is not safe for concurrent use.
//
// Package bmctest has BMCs for tests.
package bmc
