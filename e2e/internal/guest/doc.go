// Package guest builds the operating systems that the end-to-end tests and "make run" boot. They
// are made from Debian's own packages, need no network at boot and contain no other downloaded
// binary.
//
// BuildSmall builds a guest that boots within seconds under plain emulation with 128 MiB. It has
// Debian's cloud kernel and a ramdisk with one Go program (heart), the modules for virtual
// hardware, and busybox for scripts. It comes as a separate kernel, ramdisk and root disk (for aki,
// ari and ami images) and as a bootable disk (raw and qcow2). BuildSSH adds an SSH server and a
// client of the metadata service to it. BuildDebian builds a stock Debian 12 with cloud-init, and
// BuildHost one that is itself a hypervisor. BuildNetworkHost has Debian's network managers instead.
// BuildBare combines a kernel and busybox for a machine that only runs a script. BuildUEFI makes a
// boot loader that counts in a UEFI variable and in the TPM. BuildXenHost and BuildXenGuest make a Xen
// host and a small guest for it.
//
// The small guest writes one fact per line to its serial console:
//
//	KILONOVA-GUEST META uuid=... name=... hostname=...           from the config drive
//	KILONOVA-GUEST METADATA uuid=... keys=1                      from the metadata service
//	KILONOVA-GUEST BOOT boot=2 count=17 id=1f2e3d4c records=17   disk content, and this boot's ID
//	KILONOVA-GUEST LOST record 12 is not there, 17 is            the disk lost a write
//	KILONOVA-GUEST SEEN vdb2 boot=2 count=17 records=17 intact   content of another guest's disk
//	KILONOVA-GUEST USERDATA begin / ... / USERDATA end status=0  output of a "#!" user_data
//	KILONOVA-GUEST READY uuid=... ip=10.0.0.5,10.0.1.5
//	KILONOVA-GUEST DISK vda bytes=... serial=...                 a disk appeared or changed
//	KILONOVA-GUEST NIC eth0 mac=... ip=...                       a NIC appeared or changed
//	KILONOVA-GUEST GONE vdb                                      a disk or NIC was removed
//	count 18 1f2e3d4c                                            five times a second, once on disk
//	KILONOVA-GUEST FOREIGN expected=... found=...                something else wrote to its records
//	KILONOVA-GUEST SAID me ... / DONE me status=0                output of "do me COMMAND"
//	KILONOVA-GUEST VOLUME 5ac1... BOOT / LOST / FOREIGN / count  the same for a volume
//	KILONOVA-GUEST POWEROFF count=21                             after the ACPI power button
//
// It reads "do" commands from the serial console, and counts on volumes if the server's metadata
// has count-on-volumes. It uses DHCP where its config drive says so, and its command "dhcp NIC"
// configures a NIC that is attached later. Console parses these lines and tells whether a guest
// kept running or rebooted. WriteLog combines the consoles of one guest to find lost writes.
//
// Building needs Go and the Debian packages that "make deps" installs. Results are cached under a
// hash of all inputs, and are either complete or absent. The small guest needs no root. A whole
// Debian needs root and takes minutes.
//
// Builds may run concurrently, in one process or several: one builds and the others wait for it.
//
// To test it, run "go test ./e2e/internal/guest", which boots the images in QEMU. The test of the whole
// Debian runs in "make test-machine".
package guest
