// Package internal has no code. Its folders are libraries that know nothing of the cluster's state,
// such as the backup repository, crash-safe files and the clients of Ceph and BMCs. They import
// nothing of Kilonova outside this folder.
package internal
