// Package ipsec encrypts the VXLAN packets between hosts, with ESP in transport mode and AES-256-GCM.
//
// Each direction of each pair of hosts has a security association (SA) whose key both ends derive
// from the cluster's secret, so there is no key exchange and no further daemon. The kernel rejects
// replayed packets by their sequence numbers. An SA therefore works only once: a host that has lost
// its SAs must raise its Epoch, which changes all keys of its pairs.
//
// Sync leaves the policies and SAs of other software alone. It is not safe for concurrent use. The
// test that sends packets needs root and a kernel with ESP; "make test-machine" runs it on Debian's.
package ipsec
