// Package shareddir monitors a node's directories for volumes: the shared directory, and those of
// named pools. Pools runs one Monitor for each of the latter, and checks the directories of new pools.
//
// The Monitor decides whether the directory is usable: it is mounted, answers, is the cluster's, and
// lets root create files and change their owner. It gives the result to the volume store and to the
// node's inventory, and keeps checking, so the node recovers without a restart.
//
// # Guarantees
//
// A named pool's directory is marked only if it has the file that was left there when it was added.
// Only the first shared directory of a cluster is marked automatically. Its ID is recorded in the
// state once all nodes know that command, and a directory with another ID is not used.
//
// # Concurrency
//
// Checks run in goroutines that Run abandons when the file system hangs, so neither Run nor Status
// blocks on it. At most one check is outstanding for each state of the mount table.
package shareddir
