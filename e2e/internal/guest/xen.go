package guest

import (
	"context"
	"fmt"
	"path/filepath"
)

// xenPackages make a Xen host without systemd, which would take minutes to start in an emulated dom0.
var xenPackages = []string{
	"linux-image-amd64", "xen-hypervisor-amd64", "xen-utils-4.20", "grub-xen-host", "qemu-system-xen", "qemu-utils", "seabios", "ipxe-qemu",
	"libvirt-daemon", "libvirt-daemon-driver-xen", "libvirt-daemon-log", "libvirt-clients", "busybox-static", "kmod", "zstd", "xz-utils", "cpio",
	"iproute2", "iputils-ping", "nftables", "procps", "curl", "e2fsprogs", "dosfstools", "nfs-kernel-server", "qemu-guest-agent",
}

// noRamdisk keeps the kernel's package from making a ramdisk, which takes a minute.
const noRamdisk = `--essential-hook=chroot "$1" sh -c 'dpkg-divert --local --no-rename /usr/sbin/update-initramfs && ln -s true /usr/bin/update-initramfs'`

// xenHostScript makes the files of a XenHost in $2 from the tree in $1. Xen and Linux are unpacked
// here, because an emulated machine does that slowly. libvirtd exits if no CPU model matches, and
// the emulated CPU lacks even the 486's feature vme.
const xenHostScript = `
cd "$2"
release=$(ls "$1/lib/modules")
zcat "$1"/boot/xen-*.gz >xen
start=$(LC_ALL=C grep -abo -m1 -P '\x28\xb5\x2f\xfd|\xfd7zXZ\x00' "$1/boot/vmlinuz-$release" | head -n 1 | cut -d: -f1)
for unpack in zstdcat xzcat; do
	[ -s vmlinux ] || tail -c +$((start + 1)) "$1/boot/vmlinuz-$release" | chroot "$1" $unpack >vmlinux || true
done
[ -s vmlinux ]
mkdir -p ramdisk/root ramdisk/dev
cp "$1/usr/bin/busybox" ramdisk
{
	echo '#!/busybox sh'
	chroot "$1" modprobe -S "$release" --all --show-depends virtio_pci virtio_blk crc32c_generic ext4 9p 9pnet_virtio |
		awk '$1 == "insmod" && !seen[$2]++ {print $2}' | while read -r module; do
		chroot "$1" xzcat "$module" >"ramdisk/$(basename "$module" .xz)"
		echo "/busybox insmod /$(basename "$module" .xz)"
	done
	echo '/busybox mount -t devtmpfs dev /dev; /busybox mount -t ext4 -o noatime /dev/vda /root'
	echo '/busybox mount -t 9p -o trans=virtio,msize=512000 files /root/mnt'
	echo 'exec /busybox switch_root /root /bin/bash /mnt/init'
} >ramdisk/init
chmod +x ramdisk/init
(cd ramdisk && find . | cpio --quiet --create --format=newc) >ramdisk.img
rm -r ramdisk
sed -i "/'vme'/d" "$1/usr/share/libvirt/cpu_map/x86_486.xml"
mkfs.ext4 -q -d "$1" -E lazy_itable_init=0,lazy_journal_init=0 root.raw 24G
`

// XenHost is a Debian 13 that QEMU boots into Xen. It mounts the 9p export with the tag "files" at
// /mnt, and runs the Bash script /mnt/init as process 1. Its files must not be changed.
type XenHost struct {
	Xen, Kernel, Ramdisk string
	Disk                 string // raw
}

// BuildXenHost is BuildDebian for a Xen host with libvirt, an NFS server and QEMU's guest agent.
func BuildXenHost(ctx context.Context, cacheDir string, progress func(string)) (XenHost, error) {
	s := system{kind: "xentree", release: Debian13, packages: xenPackages, setup: debianSetup, hook: noRamdisk, treeOnly: true}
	tree, err := s.image(ctx, cacheDir, progress)
	if err != nil {
		return XenHost{}, err
	}
	dir, err := cached(ctx, cacheDir, "xenhost", [][]byte{[]byte(tree), []byte(xenHostScript)}, func(ctx context.Context, dir string) error {
		return run(ctx, "", "sh", "-euc", xenHostScript, "build", tree, dir)
	})
	if err != nil {
		return XenHost{}, fmt.Errorf("build Xen host: %w", err)
	}
	in := func(name string) string { return filepath.Join(dir, name) }
	return XenHost{Xen: in("xen"), Kernel: in("vmlinux"), Ramdisk: in("ramdisk.img"), Disk: in("root.raw")}, nil
}

// xenPowerOff is what Linux runs when Xen asks it to shut down.
var xenPowerOff = ramdiskFile{"sbin/poweroff", []byte("#!/bin/sh\necho KILONOVA-GUEST POWEROFF >/dev/console\n/bin/busybox poweroff -f\n")}

// xenGRUBScript copies the small guest's disk $1 to $3, with a menu for the GRUB that boots PVH guests.
const xenGRUBScript = `
cp --sparse=always "$1" "$3.raw"
mmd -i "$3.raw@@1M" ::boot ::boot/grub
printf 'linux /vmlinuz %s\ninitrd /ramdisk.img\nboot\n' "$2" | mcopy -i "$3.raw@@1M" - ::boot/grub/grub.cfg
qemu-img convert -f raw -O qcow2 "$3.raw" "$3"
rm "$3.raw"
`

// PVHCommandLine is CommandLine for a PVH guest.
const PVHCommandLine = "console=hvc0 quiet panic=1 net.ifnames=0 " + emulated

// BuildXenGuest is BuildSmall for a guest that Xen can shut down, and whose DiskQcow2 also boots with
// GRUB for PVH.
func BuildXenGuest(ctx context.Context, cacheDir string, progress func(string)) (Small, error) {
	small, err := buildVariant(ctx, cacheDir, "xensmall", []ramdiskFile{xenPowerOff}, progress)
	if err != nil {
		return small, err
	}
	const file = "disk.qcow2"
	dir, err := cached(ctx, cacheDir, "xenguest", [][]byte{[]byte(small.DiskRaw), []byte(xenGRUBScript)}, func(ctx context.Context, dir string) error {
		return run(ctx, "", "sh", "-euc", xenGRUBScript, "build", small.DiskRaw, PVHCommandLine, filepath.Join(dir, file))
	})
	small.DiskQcow2 = filepath.Join(dir, file)
	return small, err
}
