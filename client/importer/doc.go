// Package importer brings virtual machines and whole projects into a cluster, through its public API.
//
// Plan opens a Source, and decides for each machine what it becomes and what prevents that. It
// changes nothing. The Batch that it returns is then run or discarded. PlanMove does the same for a
// project of another OpenStack cloud. The command line calls both, and RunJob calls the first for a
// node.
//
// A run may be interrupted at any step. It marks what it creates, so the next run continues with
// that. Plans and progress are sentences for people, and name the command line's flags.
//
// Package vmimport reads the formats of machines and disks. The files openstack_*.go read another
// cloud, for both kinds of import.
//
// A Batch and a Move are for one goroutine.
package importer
