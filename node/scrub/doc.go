// Package scrub compares the copies of replicated disks, slowly and while they are in use.
//
// An instance's node drives the scrub, one instance at a time. Each node hashes its own copy, so no
// disk data crosses the network. The node reports its position and its findings, and Apply starts the
// repairs when all disks have been read.
//
// A guest's writes make copies seem to differ, so a mismatch is only a suspect. It is read again a few
// times, and becomes a finding only if it is still there while the guest is paused, or is off after a
// clean stop. A read error becomes one if it occurs each time. Apply refuses the report if a copy has
// stopped being current since before the reads. An unreachable node or a failed open is never a finding.
//
// The copies of an encrypted volume have different keys, and are only checked for read errors.
//
// A Scrubber is safe for concurrent use. The tests run in virtual time, with disks in memory.
package scrub
