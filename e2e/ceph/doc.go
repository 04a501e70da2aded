// Package ceph tests Kilonova with a real Ceph cluster on a host of the lab: guests on RBD, fencing,
// and radosgw as Swift. "make test-ceph" installs Ceph and runs it.
package ceph
