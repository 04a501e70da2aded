// Package machine boots whole machines in QEMU to test what lab hosts cannot show, because those
// share this machine's kernel and have neither systemd nor security labels. It has only tests.
//
// The first test installs Kilonova's Debian package on a stock Debian 12 and 13 with systemd and
// AppArmor. QEMU emulates a CPU with AMD's virtualization extensions for them, so their guests run
// under the real KVM module. The test covers migration, rebalancing, VLANs, trunks, encrypted tunnels,
// NFS faults, operations on servers, also with UEFI and a TPM, a replica's discards, an instant restore and
// a standby. The first host is also the NFS server, and both mount its
// export with the kernel's client. The hosts are connected only to each other. The test runs shell
// commands on them through QEMU's guest agent, with the functions in testdata/functions.sh.
// Everything there is slow, so only the guest that migrates runs Linux; the others are boot sectors
// that print and sleep. The test runs in "make test-machine". It needs root, the package that
// KILONOVA_DEB names and, on its first run, a Debian mirror.
//
// The second test lets a watchdog device reset a small machine. It runs in "make test-timing",
// takes a minute and needs the program that KILONOVA_BIN names. Debian's cloud kernel has the
// software watchdog (softdog). If linux-image-amd64 is installed, the test also covers a hardware
// watchdog that QEMU emulates (i6300esb).
//
// The third test boots Debian's cloud kernel with nft and the compiled tests of hostnet, and
// runs those that depend on the kernel's version or change its global limits. It runs in
// "make test-machine", takes a few minutes and needs no package.
//
// The fourth test runs the shell blocks of the install guide on one Debian 13 host with its three
// network managers. Its NICs are cabled to two others, which stand for the switch. It runs in
// "make test-machine".
//
// The fifth test boots one Debian 13 host with two NUMA cells, an IOMMU and a NIC with SR-IOV, and gives
// its guests devices, dedicated CPUs and huge pages. It runs in "make test-machine".
//
// The sixth test powers one Debian 13 host off under a guest, and the seventh makes pools of a host's
// disks and lets them fail. The eighth encrypts a host by hand. They run in "make test-machine".
//
// The test of the defaults watches the cable between two Debian 13 hosts that got no option for safety.
// It runs in "make test-machine", as does the measurement of what the tunnels' encryption costs.
//
// The test of a SAN gives two Debian 13 hosts an iSCSI target over two paths, in "make test-san".
// "make test-lio" gives them an array with standby paths, for which multipath queues requests.
//
// The test of Xen boots two Debian 13 hosts into Xen, beside a lab host with QEMU, in "make test-xen".
//
// The tests of the installer boot the image that KILONOVA_ISO names, in "make test-installer". The test
// of arm64 emulates a host of that architecture with KVM, in "make test-arm64".
package machine
