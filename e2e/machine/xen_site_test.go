package machine

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/hostnet/ipsec"
	"github.com/kilonova/kilonova/internal/testenv"
)

// xenCommandLine allows 50 timer interrupts a second. On a busy machine, a guest that gets all 250 has
// no time left for anything else.
const xenCommandLine = "console=com1 dom0_mem=1280M,max:1280M spec-ctrl=no,eager-fpu timer_slop=20000000 sched_ratelimit_us=0"

// dom0CommandLine lets programs read the clock without a system call, each of which passes through Xen.
const dom0CommandLine = "console=hvc0 quiet tsc=reliable clocksource=tsc preempt=none audit=0 mitigations=off init_on_alloc=0 cryptomgr.notests"

// xenSite is a lab host with QEMU guests, which is the cluster's only voter and runs the clients, and
// emulated Xen hosts on its switch. All of them have the directory files at /mnt.
type xenSite struct {
	*lab.Host
	files string
	image guest.XenHost
	hosts []*host
}

func newXenSite(t *testing.T) *xenSite {
	testenv.NeedPrograms(t, "openstack")
	program := testenv.Binary(t)
	ctx, cancel := context.WithTimeout(t.Context(), buildLimit)
	defer cancel()
	progress := func(step string) { t.Log(step) }
	s := &xenSite{files: t.TempDir()}
	var err error
	s.image, err = guest.BuildXenHost(ctx, lab.CacheDir(), progress)
	must(t, err)
	small, err := guest.BuildXenGuest(ctx, lab.CacheDir(), progress)
	must(t, err)
	tool(t, "cp", "testdata/functions.sh", "testdata/xen.sh", s.files)
	for name, from := range map[string]string{
		"init": "testdata/xen_init.sh", "kilonova": program,
		"small.qcow2": small.DiskQcow2, "kernel": small.Kernel, "ramdisk": small.Ramdisk, "root.raw": small.RootDisk,
	} {
		tool(t, "cp", from, filepath.Join(s.files, name))
	}
	must(t, os.WriteFile(filepath.Join(s.files, "tiny.raw"), quietBootSector(t), 0o644))
	l, err := lab.New()
	must(t, err)
	t.Cleanup(func() { must(t, l.Close()) })
	s.Host, err = l.AddHost(lab.HostOptions{Name: "site"})
	must(t, err)
	_, err = s.Run(ctx, "mount", "--bind", s.files, "/mnt")
	must(t, err)
	_, err = s.StartLibvirt(ctx)
	must(t, err)
	s.step(t, "a cluster is created", `wire_xen_site
		kilonova node init --bind 192.0.2.1 --virt-type qemu --reserved-memory-mib 512 --token-life 12h --enrol-only`+encryptionFlag())
	_, err = s.Start("kilonova", nil, "bash", "-c", s.prelude()+"exec kilonova node run")
	must(t, err)
	s.step(t, "there are images, flavors and a private network", "furnish '"+guest.PVHCommandLine+"' '"+guest.CommandLine+"'")
	return s
}

// encryptionFlag returns what "node init" needs on the site, which has this machine's kernel. It turns
// the tunnels' encryption off only if that lacks ESP.
func encryptionFlag() string {
	if ipsec.KernelLacksESP(false) {
		return " --tunnel-encryption off"
	}
	return ""
}

func (s *xenSite) prelude() string {
	return "set -euo pipefail; . /mnt/functions.sh; . /mnt/xen.sh; enter_site " + s.DataDir() + "\n"
}

// step is host.step for the site.
func (s *xenSite) step(t *testing.T, what, script string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), commandLimit)
	defer cancel()
	began := time.Now()
	out, err := s.Run(ctx, "bash", "-c", s.prelude()+"exec 2>&1\n"+script)
	if out = strings.TrimSpace(out); err != nil {
		for _, h := range s.hosts {
			logs, _ := h.run(`tail -n 30 /var/log/kilonova.log /var/log/libvirt/libxl/libxl-driver.log; xl list`, time.Minute)
			out += "\n" + h.name + ":\n" + logs
		}
		t.Fatalf("site: FAILED %s:\n%s", what, out)
	}
	t.Logf("site: ok %s (%s)", what, time.Since(began).Round(time.Second))
	return out
}

// addHost boots a Xen host, which lasts as long as the test, and has it join the cluster.
func (s *xenSite) addHost(t *testing.T) *host {
	h := newHost(len(s.hosts)+1, t.TempDir())
	disk := filepath.Join(h.dir, "disk.qcow2")
	tool(t, "qemu-img", "create", "-q", "-f", "qcow2", "-F", "raw", "-b", s.image.Disk, disk)
	// With the CPU "max", or without eager-fpu, dom0 crashes. Without RDRAND, each guest waits minutes for entropy.
	cmd := exec.Command("qemu-system-x86_64", "-nodefaults", "-display", "none", "-machine", "q35,accel=tcg",
		"-cpu", "qemu64,+svm,+npt,+ssse3,+sse4.1,+sse4.2,+popcnt,+aes,+pclmulqdq,+rdrand",
		"-m", "2560", "-uuid", uuid.NewString(), "-kernel", s.image.Xen, "-append", xenCommandLine,
		"-initrd", fmt.Sprintf("%s %s name=%s address=%s,%s", s.image.Kernel, dom0CommandLine, h.name, h.address, s.image.Ramdisk),
		"-drive", "file="+disk+",format=qcow2,if=virtio,cache=unsafe", "-serial", "file:"+filepath.Join(h.dir, "console"), "-device", "virtio-rng-pci",
		"-netdev", "tap,id=lan,script=no,downscript=no,ifname="+h.name,
		"-device", fmt.Sprintf("virtio-net-pci,netdev=lan,romfile=,mac=52:54:00:00:00:%02x", len(s.hosts)+1),
		"-virtfs", "local,mount_tag=files,security_model=none,path="+s.files,
		"-chardev", "socket,id=agent,server=on,wait=off,path="+h.agent.socket,
		"-device", "virtio-serial-pci", "-device", "virtserialport,chardev=agent,name=org.qemu.guest_agent.0")
	cmd.Stderr = os.Stderr
	must(t, s.StartCommand(cmd))
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	token := s.step(t, h.name+" is powered on", `await 60 test -S `+h.agent.socket+` >/dev/null; kilonova node token create | grep -o 'kn1[^ ]*'`)
	h.step(t, "it has booted and joined", `. /mnt/xen.sh; join_site `+h.address+` `+token)
	s.hosts = append(s.hosts, h)
	s.step(t, h.name+" takes servers", `await 600 shows `+h.name+` '"status": "enabled"'; await 300 shows `+h.name+` tunnel_address; await 300 sharing `+h.name)
	return h
}
