// Package storagewatch keeps the cluster's storage alerts current. The leader derives those of pools
// from the nodes' reports, and each node reports its own disks and RAID arrays.
//
// Contents measures what fills a pool, for `kilonova pool show` and for the alert of a full pool.
//
// Decisions start from the stored alerts, so a restart or a new leader repeats no event. An alert
// stays as it is while nothing is known about its subject.
package storagewatch
