package machine

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/internal/testenv"
)

// sanSite is two emulated hosts, and a lab host that has their array, their switches and their witness.
// The command line runs there too, because it is not emulated.
type sanSite struct {
	*lab.Host
	execute      func(ctx context.Context, argv ...string) (string, error)
	prelude      string
	host1, host2 *host
}

func newSANSite(t *testing.T) *sanSite {
	deb, tgt := builtPackage(t), filepath.Join(lab.CacheDir(), "tgt")
	testenv.NeedPrograms(t, filepath.Join(tgt, "tgtd"), "lvs")
	ctx, cancel := context.WithTimeout(t.Context(), buildLimit)
	defer cancel()
	packages := append(dependencies(t, deb), "lvm2", "multipath-tools", "open-iscsi", "sg3-utils")
	image, err := guest.BuildHost(ctx, lab.CacheDir(), guest.Debian13, packages, func(step string) { t.Log(step) })
	must(t, err)
	l, err := lab.New()
	must(t, err)
	t.Cleanup(func() { must(t, l.Close()) })
	s, dir := &sanSite{}, t.TempDir()
	s.Host, err = l.AddHost(lab.HostOptions{Name: "witness"})
	must(t, err)
	s.execute = s.Run
	here, err := os.Getwd()
	must(t, err)
	tool(t, "dpkg-deb", "--extract", deb, dir)
	s.prelude = fmt.Sprintf("set -euo pipefail; cd %[1]s; site=%[1]s PATH=%[1]s/usr/bin:%[2]s:$PATH:/usr/sbin\n"+
		"program=%[3]s/../../internal/verify/guest/guest.bin; . %[3]s/testdata/functions.sh; . %[3]s/testdata/san.sh\n"+
		"export HOME=$site KILONOVA_DATA_DIR=%[4]s; [ ! -e openrc ] || . ./openrc\n", dir, tgt, here, s.DataDir())
	s.step(t, "the switches are wired", "wire")
	s.start(t, "tgtd", "tgtd --foreground --iscsi portal=198.51.100.1:3260,portal=203.0.113.1:3260")

	files := hostFiles(t, map[string]string{"kilonova.deb": deb, "lio.sh": "testdata/lio.sh"})
	for i, h := range []**host{&s.host1, &s.host2} {
		*h = newHost(i+1, t.TempDir())
		(*h).site = s.Host
		// QEMU 7.2 emulates CMPXCHG16B with stale flags. An interrupt right after it can crash Linux 6.12 in its
		// memory allocator, which an iSCSI target calls all the time.
		(*h).machine = append((*h).machine, "-cpu", emulatedCPU+",-cx16")
		var paths []string
		for j, path := range []string{"a", "b"} {
			paths = append(paths, "-netdev", fmt.Sprintf("tap,id=%[1]s,script=no,downscript=no,ifname=%[2]s%[1]s", path, (*h).name),
				"-device", fmt.Sprintf("virtio-net-pci,netdev=%s,romfile=,mac=52:54:00:00:%02x:%02x", path, j+1, i+1))
		}
		(*h).boot(t, image, files, fmt.Sprintf("52:54:00:00:00:%02x", i+1), nil, paths...)
	}
	return s
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (s *sanSite) start(t *testing.T, name, script string) {
	_, err := s.Start(name, nil, "bash", "-c", s.prelude+"exec "+script)
	must(t, err)
}

func (s *sanSite) run(script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), commandLimit)
	defer cancel()
	out, err := s.execute(ctx, "bash", "-c", s.prelude+"exec 2>&1\n"+script)
	return strings.TrimSpace(out), err
}

// step is host.step for the site.
func (s *sanSite) step(t *testing.T, what, script string) string {
	t.Helper()
	began := time.Now()
	out, err := s.run(script)
	if err != nil {
		t.Fatalf("site: FAILED %s:\n%s\nhost1:\n%s\nhost2:\n%s", what, out, s.host1.logs(), s.host2.logs())
	}
	t.Logf("site: ok %s (%s)", what, time.Since(began).Round(time.Second))
	return out
}

func (s *sanSite) formCluster(t *testing.T) {
	both := []*host{s.host1, s.host2}
	stepOnAll(t, both, "it has booted", `systemctl is-system-running --wait || true; configure_for_san $name $address
		echo 'security_driver = "none"' >>/etc/libvirt/qemu.conf; systemctl try-restart libvirtd # See runConfined.`)
	stepOnAll(t, both, "the package is installed", `dpkg --install /mnt/kilonova.deb`)
	const settings = ` --bridge lan=br0 --virt-type kvm --live-migration-downtime 30s --token-life 12h --enrol-only
		systemctl start kilonova || await 600 systemctl is-active kilonova # A busy host needs a second attempt.`
	const token = `await 300 kilonova node token create | grep -o 'kn1[^ ]*'`
	s.host1.step(t, "a cluster is created", `kilonova node init --bind `+s.host1.address+settings)
	s.step(t, "the witness has joined", `kilonova node join `+s.host1.address+` --bind 192.0.2.1 --witness --enrol-only --token `+s.host1.value(t, "there is a join token", token))
	s.start(t, "kilonova", "kilonova node run")
	s.host2.step(t, "it has joined", `await 300 kilonova node join `+s.host1.address+` --token `+s.host1.value(t, "there is a join token", token)+` --bind `+s.host2.address+settings)
	s.step(t, "there is an image and a flavor", `
		echo "export OS_AUTH_URL=https://192.0.2.1:8774/identity/v3 OS_CACERT=$KILONOVA_DATA_DIR/ca.pem OS_TOKEN=`+s.host1.value(t, "there is an API token", `new_token`)+`" >openrc
		. ./openrc
		for name in host1 host2; do await 600 shows $name '"status": "enabled"'; done
		kilonova cluster settings --lease-stop 60s --lease-kill 20s
		cp $program guest.raw; truncate --size 1M guest.raw
		kilonova image create --disk-format raw --file guest.raw --public counter
		kilonova flavor create --vcpus 1 --ram 64 --disk 1 tiny`)
}
