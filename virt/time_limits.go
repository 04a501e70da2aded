package virt

import "time"

// MemoryTime is what a time limit must add for work that allocates or frees a guest's memory and shows
// no progress. QEMU clears huge pages, and pins all memory for a PCI device, perhaps on a single CPU.
func MemoryTime(memoryMiB int64) time.Duration {
	return time.Duration(memoryMiB) * 2 * time.Second / 1024
}

// SaveTime is what a time limit must add for writing a guest's memory to a slow disk, or reading it.
func SaveTime(memoryMiB int64) time.Duration { return 15 * MemoryTime(memoryMiB) }

// ScanTime is what a time limit must add for reading which blocks of a disk are allocated.
func ScanTime(diskGiB int64) time.Duration { return time.Duration(diskGiB) * time.Second }
