// Package cephtest runs a real Ceph cluster for tests: one monitor, any number of OSDs and, on
// request, a radosgw.
//
// Local starts one on a loopback address in the test's network namespace, and ends it with the
// test. Start runs one on any Host, such as a host of the lab. Then CreateRBDPool makes a pool,
// AddRBDUser a cephx user, and StartGateway a radosgw, whose AddUser and CreateBucket prepare it
// for S3. Daemon gives access to each process, to kill, freeze or restart it.
//
// On loopback, Ceph sees every client at the same address. Tests of fencing need the lab's hosts.
//
// "scripts/deps ceph" installs the programs. A Cluster is for one goroutine.
package cephtest
