// Package setaside is the only way in which a node deletes or overwrites a copy of a disk.
//
// While a disk exists, a copy goes only after a proof: the node with the copy that stays has opened and
// checked its files, later than the decision. Store.Release gives a file a second name before its caller
// removes it, so that no failover or move waits for that proof. The second name is deleted after one. If
// the state has a cluster.SetAsideCopy for it, it first stays for a day, or until space runs short. A copy
// that cannot get a second name waits for its proof where it is. A proof that keeps failing raises an alert.
//
// The package also reports the files that the state counts on and a pool no longer has, and writes the
// file of a volume that an operator recovers.
//
// All methods may be called
// concurrently. docs/design/copies.md has the design.
package setaside
