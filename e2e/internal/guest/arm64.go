package guest

import (
	"context"
	"slices"
)

// Pointer authentication makes an emulated processor several times slower.
const arm64CommandLine = "root=LABEL=" + debianLabel + " ro console=ttyAMA0 arm64.nopauth quiet " + emulated

// arm64Bootstrap is mmdebstrap for arm64. Unless this machine already runs such programs through
// qemu-user, that is registered for as long as the command takes.
var arm64Bootstrap = []string{"flock", "/run/lock/kilonova-binfmt", "unshare", "--mount", "sh", "-euc", `
formats=/proc/sys/fs/binfmt_misc
[ -e $formats/register ] || mount -t binfmt_misc none $formats
if [ ! -e $formats/qemu-aarch64 ]; then
	cat /usr/lib/binfmt.d/qemu-aarch64.conf >$formats/register
	trap 'echo -1 >$formats/qemu-aarch64' EXIT
fi
QEMU_CPU=cortex-a72 mmdebstrap --arch=arm64 --skip=check/qemu "$@"`, "bootstrap",
	// A ramdisk with all drivers would take minutes to make. cloud-init looks for the config drive before udev runs.
	`--essential-hook=d=$1/etc/initramfs-tools && mkdir -p $d/conf.d && printf 'MODULES=list\nCOMPRESSLEVEL=1\n' >$d/conf.d/small &&
		printf '%s\n' virtio_pci virtio_blk virtio_scsi sr_mod isofs ext4 >$d/modules`,
}

var arm64Packages = []string{"linux-image-cloud-arm64", "systemd-boot-efi", "zstd", "systemd-sysv", "udev", "dbus", "iproute2", "e2fsprogs"}

// BuildArm64 is BuildDebian for a Debian 13 on arm64, which boots with UEFI. It needs qemu-user.
func BuildArm64(ctx context.Context, cacheDir string, progress func(string)) (string, error) {
	packages := slices.Concat(arm64Packages, []string{"cloud-init", "netplan.io", "openssh-server"})
	s := system{kind: "arm64", release: Debian13, arm64: true, packages: packages, setup: guestSetup, rootMiB: debianRootMiB}
	return s.image(ctx, cacheDir, progress)
}

// BuildArm64Host is BuildHost for a Debian 13 on arm64, without AppArmor and NFS. It needs qemu-user.
func BuildArm64Host(ctx context.Context, cacheDir string, packages []string, progress func(string)) (string, error) {
	packages = slices.Concat(arm64Packages, []string{"procps", "curl", "iputils-ping", "qemu-guest-agent"}, packages)
	s := system{kind: "armhost", release: Debian13, arm64: true, packages: packages, setup: hostSetup, rootMiB: hostRootMiB}
	return s.image(ctx, cacheDir, progress)
}

// installArm64Loader takes the boot partition in the notation of mtools.
func (d bootDisk) installArm64Loader(ctx context.Context, partition string) error {
	entry := "linux /vmlinuz\ninitrd /ramdisk.img\noptions " + d.commandLine + "\n"
	return run(ctx, entry, "sh", "-euc", `
		mmd -i "$1" ::EFI ::EFI/BOOT ::loader ::loader/entries
		mcopy -i "$1" "$2" ::EFI/BOOT/BOOTAA64.EFI
		mcopy -i "$1" - ::loader/entries/linux.conf`, "install", partition, d.arm64Loader)
}
