// Package rbd runs Ceph's programs rbd and ceph against one pool, or one namespace in it.
//
// A Client keeps a configuration file and the cephx key in a private directory. It reads nothing in
// /etc/ceph, and the key is never on a command line or in an error. Without timeouts, Ceph's
// programs wait for a dead monitor or OSD without end, so the configuration sets them, and every
// call also ends with its context. Errors wrap the sentinel that matches the program's errno.
//
// A Client is safe for concurrent use. The tests of this package replace the programs with scripts.
// The tests of package node/volumes use it with a real Ceph.
package rbd
