package guest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// MirrorEnv names another Debian mirror than deb.debian.org for BuildDebian.
const MirrorEnv = "KILONOVA_DEBIAN_MIRROR"

// Release is a release of Debian, by its code name.
type Release string

// The releases that hosts are tested with.
const (
	Debian12 Release = "bookworm"
	Debian13 Release = "trixie"
)

const (
	debianMirror  = "http://deb.debian.org/debian"
	debianLabel   = "debian"
	debianBootMiB = 96
	debianRootMiB = 1408
)

// debianPackages make what Debian's own cloud images are: the cloud kernel, systemd, cloud-init with what it
// configures networks and grows disks with, and an SSH server; and QEMU's guest agent, which users add.
var debianPackages = []string{
	"linux-image-cloud-amd64", "systemd-sysv", "udev", "dbus", "netplan.io", "iproute2", "iputils-ping",
	"cloud-init", "cloud-guest-utils", "e2fsprogs", "fdisk", "openssh-server", "sudo", "qemu-guest-agent",
}

// debianSetup finishes the tree in $1. Debian's cloud images mount their root by label as well.
const debianSetup = `set -eu
echo 'LABEL=` + debianLabel + ` / ext4 rw,discard,errors=remount-ro 0 1' >"$1/etc/fstab"
rm -f "$1"/etc/ssh/ssh_host_* "$1/etc/hostname" "$1/etc/resolv.conf"
: >"$1/etc/machine-id"
`

// guestSetup is debianSetup for a guest on a busy host: emulated, it may take longer to find a device than systemd waits, and would look for the primes of an RSA key for minutes.
const guestSetup = debianSetup + `
mkdir -p "$1/etc/systemd/system.conf.d" "$1/etc/cloud/cloud.cfg.d"
printf '[Manager]\nDefaultTimeoutStartSec=20min\nDefaultDeviceTimeoutSec=20min\n' >"$1/etc/systemd/system.conf.d/emulated.conf"
echo 'ssh_genkeytypes: [ed25519]' >"$1/etc/cloud/cloud.cfg.d/90_emulated.cfg"
`

const debianCommandLine = "root=LABEL=" + debianLabel + " ro console=tty0 console=ttyS0 " + emulated

// ErrNotRoot says that a Debian image was asked for without the right to unpack one.
var ErrNotRoot = errors.New("build Debian image: it needs root, to unpack packages with their owners")

// system is a Debian that boots by itself from a qcow2 image.
type system struct {
	kind     string // names it in the cache
	release  Release
	arm64    bool
	packages []string
	setup    string // a script that finishes the tree in $1; $2 is the mirror
	hook     string // an option of mmdebstrap that runs a command while it unpacks
	rootMiB  int
	grub     bool // it boots with its own GRUB, and has no boot partition
	treeOnly bool // no disk is made, and the result is the directory with the tree
}

// BuildDebian returns the path of a qcow2 image of a stock Debian 12 with cloud-init that boots by itself, from
// the cache directory, and builds it first when it is not there: that takes minutes and a Debian mirror. It says
// what it does through progress, which may be nil.
func BuildDebian(ctx context.Context, cacheDir string, progress func(string)) (string, error) {
	return system{kind: "debian", release: Debian12, packages: debianPackages, setup: guestSetup, rootMiB: debianRootMiB}.image(ctx, cacheDir, progress)
}

func (s system) image(ctx context.Context, cacheDir string, progress func(string)) (string, error) {
	if os.Geteuid() != 0 {
		return "", ErrNotRoot
	}
	if progress == nil {
		progress = func(string) {}
	}
	mirror := os.Getenv(MirrorEnv)
	if mirror == "" {
		mirror = debianMirror
	}
	inputs := [][]byte{
		[]byte(s.release), []byte(mirror), []byte(strings.Join(s.packages, " ")), []byte(s.setup), []byte(debianCommandLine),
		fmt.Append(nil, debianBootMiB, s.rootMiB),
	}
	if s.arm64 {
		inputs = append(inputs, fmt.Append(nil, arm64Bootstrap, arm64CommandLine))
	}
	dir, err := cached(ctx, cacheDir, s.kind, inputs, func(ctx context.Context, dir string) error {
		return s.build(ctx, dir, mirror, progress)
	})
	if err != nil {
		return "", fmt.Errorf("build Debian image: %w", err)
	}
	return filepath.Join(dir, s.file()), nil
}

func (s system) file() string {
	if s.treeOnly {
		return "root"
	}
	return s.kind + ".qcow2"
}

func (s system) build(ctx context.Context, dir, mirror string, progress func(string)) error {
	root := filepath.Join(dir, "root")
	progress("unpacking Debian " + string(s.release) + " from " + mirror + " (minutes)")
	if err := s.bootstrap(ctx, root, mirror); err != nil {
		return err
	}
	if err := run(ctx, "", "sh", "-c", s.setup, "setup", root, mirror); err != nil || s.treeOnly {
		return err
	}
	kernel, err := onlyMatch(filepath.Join(root, "boot", "vmlinuz-*"))
	if err != nil {
		return err
	}
	ramdisk, err := onlyMatch(filepath.Join(root, "boot", "initrd.img-*"))
	if err != nil {
		return err
	}
	progress("writing the Debian disk")
	raw := filepath.Join(dir, s.kind+".raw")
	disk := bootDisk{
		file: raw, kernel: kernel, ramdisk: ramdisk, bootMiB: debianBootMiB,
		commandLine: debianCommandLine,
		root:        ext4{sizeMiB: s.rootMiB, label: debianLabel, content: root},
	}
	if s.arm64 {
		disk.arm64Loader = filepath.Join(root, "usr/lib/systemd/boot/efi/systemd-bootaa64.efi")
		disk.commandLine = arm64CommandLine
	}
	write := writeDisk
	if s.grub {
		write = writeGRUBDisk
	}
	if err := write(ctx, disk); err != nil {
		return err
	}
	err = run(ctx, "", "qemu-img", "convert", "-f", "raw", "-O", "qcow2", raw, filepath.Join(dir, s.file()))
	return errors.Join(err, os.Remove(raw), os.RemoveAll(root))
}

// bootstrap unpacks and configures the packages below root, without documentation.
func (s system) bootstrap(ctx context.Context, root, mirror string) error {
	command := []string{"mmdebstrap"}
	if s.arm64 {
		command = arm64Bootstrap
	}
	if s.hook != "" {
		command = append(slices.Clone(command), s.hook)
	}
	return run(ctx, "", command[0], slices.Concat(command[1:], []string{"--mode=root", "--variant=minbase", "--quiet",
		"--include=" + strings.Join(s.packages, ","),
		"--dpkgopt=force-unsafe-io",
		"--dpkgopt=path-exclude=/usr/share/man/*",
		"--dpkgopt=path-exclude=/usr/share/doc/*",
		"--dpkgopt=path-exclude=/usr/share/locale/*",
		"--aptopt=Acquire::Languages \"none\"",
		"--aptopt=Acquire::Retries \"3\"",
		string(s.release), root, mirror})...)
}

// onlyMatch returns the one file that a pattern matches.
func onlyMatch(pattern string) (string, error) {
	found, err := filepath.Glob(pattern)
	if err != nil {
		return "", err
	}
	if len(found) != 1 {
		return "", fmt.Errorf("find %s: %d files, want one", pattern, len(found))
	}
	return found[0], nil
}
