package guest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

// RootLabel is the label of the small guest's file system; the guest finds it by that on any disk.
const RootLabel = "kilonova"

// emulated is what every kernel here is told. An emulated machine has no time for the kernel's tests of its own ciphers, nor for its defences against attacks and real
// processors' faults, and on a busy machine its timer may be too late for the kernel's test of that, after which it would not boot.
const emulated = "mitigations=off nokaslr init_on_alloc=0 noreplace-smp cryptomgr.notests no_timer_check"

// CommandLine is the kernel command line of the small guest: what goes wrong is said on the serial console, and a guest that cannot start ends instead of hanging.
//
// QEMU before 9.0 does not look through what an emulated processor has translated when it asks which pages have changed, and misses what is written through an old
// translation. Whoever migrates this guest live by hand has to halt it, as Kilonova does.
//
// On a busy machine the kernel would give up the TSC for the ACPI timer, which wraps every 4.7 seconds.
// With that timer, the clock of Linux 6.12 can stop for good after QEMU has stalled for longer.
//
// The kernel sets up the PCI devices on one CPU, and the guest's program starts the others. While one
// emulated CPU changes the memory map, QEMU 10.0 can misdirect another's write to its interrupt
// controller. That CPU then never ends its timer interrupt, and gets no further one.
const CommandLine = "console=ttyS0 quiet panic=1 net.ifnames=0 tsc=reliable maxcpus=1 " + emulated

// These keys of a server's metadata change what its small guest does. Any value turns them on.
const (
	// VolumesKey makes the guest also count on its volumes that have no file system. They are overwritten.
	VolumesKey = "count-on-volumes"
	// SlowKey makes the guest count once a second instead of five times, which saves emulated CPU time.
	SlowKey = "count-slowly"
)

const (
	smallBootMiB = 48
	smallRootMiB = 16
)

// Small is the small guest: paths of files that must not be changed.
type Small struct {
	Kernel   string // for an image of disk format aki
	Ramdisk  string // for an image of disk format ari
	RootDisk string // raw: a bare ext4, to be booted with Kernel, Ramdisk and CommandLine

	DiskRaw   string // boots by itself (BIOS)
	DiskQcow2 string // the same as qcow2
}

// BuildSmall returns the small guest from the cache directory, and builds it first when its inputs changed. It
// takes a few seconds then, and says what it does through progress, which may be nil.
func BuildSmall(ctx context.Context, cacheDir string, progress func(string)) (Small, error) {
	return buildVariant(ctx, cacheDir, "small", nil, progress)
}

// buildVariant builds the small guest with more files in its ramdisk.
func buildVariant(ctx context.Context, cacheDir, kind string, more []ramdiskFile, progress func(string)) (Small, error) {
	k, err := findKernel(kernelRoots(cacheDir)...)
	if err != nil {
		return Small{}, fmt.Errorf("build small guest: %w", err)
	}
	inputs, err := k.inputs()
	if err != nil {
		return Small{}, fmt.Errorf("build small guest: %w", err)
	}
	inputs = append(inputs, []byte(CommandLine), fmt.Append(nil, smallBootMiB, smallRootMiB))
	files := slices.Concat(dhcpFiles, more)
	for _, f := range files {
		inputs = append(inputs, []byte(f.path), f.content)
	}
	dir, err := cached(ctx, cacheDir, kind, inputs, func(ctx context.Context, dir string) error {
		if progress != nil {
			progress("building the " + kind + " guest from Linux " + k.release + " and busybox")
		}
		return buildSmall(ctx, k, files, dir)
	})
	if err != nil {
		return Small{}, fmt.Errorf("build small guest: %w", err)
	}
	return smallIn(dir), nil
}

func smallIn(dir string) Small {
	return Small{
		Kernel:    filepath.Join(dir, "vmlinuz"),
		Ramdisk:   filepath.Join(dir, "ramdisk.img"),
		RootDisk:  filepath.Join(dir, "root.img"),
		DiskRaw:   filepath.Join(dir, "disk.raw"),
		DiskQcow2: filepath.Join(dir, "disk.qcow2"),
	}
}

func buildSmall(ctx context.Context, k kernel, files []ramdiskFile, dir string) error {
	s := smallIn(dir)
	if err := copyFile(k.image, s.Kernel); err != nil {
		return err
	}
	if err := writeRamdisk(ctx, k, files, s.Ramdisk); err != nil {
		return err
	}
	empty := filepath.Join(dir, "root")
	if err := os.Mkdir(empty, 0o755); err != nil {
		return err
	}
	if err := makeExt4(ctx, ext4{file: s.RootDisk, sizeMiB: smallRootMiB, label: RootLabel, content: empty}); err != nil {
		return err
	}
	err := writeDisk(ctx, bootDisk{
		file: s.DiskRaw, kernel: s.Kernel, ramdisk: s.Ramdisk, commandLine: CommandLine, bootMiB: smallBootMiB,
		root: ext4{sizeMiB: smallRootMiB, label: RootLabel, content: empty},
	})
	if err != nil {
		return err
	}
	if err := os.Remove(empty); err != nil {
		return err
	}
	return run(ctx, "", "qemu-img", "convert", "-f", "raw", "-O", "qcow2", s.DiskRaw, s.DiskQcow2)
}
