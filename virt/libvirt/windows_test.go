package libvirt

import (
	"encoding/base64"
	"encoding/xml"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	rpc "github.com/digitalocean/go-libvirt"
	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// windowsOn renders a Windows server on a KVM host that lists all enlightenments.
func windowsOn(t *testing.T, version cluster.HardwareVersion, bus string, libvirt uint64, linux ...int) string {
	t.Helper()
	o := offers{accelerator: string(KVM), libvirt: libvirt, linux: linux}
	err := xml.Unmarshal([]byte(`<domainCapabilities><features><hyperv supported="yes"><enum name="features">
		<value>xmm_input</value><value>emsr_bitmap</value></enum></hyperv></features></domainCapabilities>`), &o.caps)
	spec := cluster.Spec{Flavor: cluster.Flavor{VCPUs: 2, MemoryMiB: 4096}, Boot: cluster.BootSource{Hardware: version,
		Firmware: cluster.FirmwareBIOS, Properties: map[string]string{propOSType: "windows", "hw_disk_bus": bus}}}
	g, p := testGuest(), testPlatforms["kvm"]
	g.Properties, g.Hardware, p.libvirt = spec.Boot.Properties, spec.Hardware(), libvirt
	var settingsErr error
	p.settings, settingsErr = o.cpuSettings(g.Hardware.CPU, "")
	text, renderErr := domainXML(g, p, testPlace)
	if err := errors.Join(err, settingsErr, renderErr); err != nil {
		t.Fatal(err)
	}
	return text
}

// The host's libvirt accepts what a new Windows server would get on it. The domain is emulated, and never starts.
func TestDomainXML_WindowsIsValidForThisLibvirt(t *testing.T) {
	r := newRig(t, needQEMU(t), defaultURI)
	p, err := r.Driver.(*Driver).platform(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, bus := range []string{"virtio", "scsi", "sata"} {
		text := strings.Replace(windowsOn(t, cluster.HardwareV4, bus, p.libvirt, 6, 12), `<domain type="kvm"`, `<domain type="qemu"`, 1)
		text = strings.Replace(text, "host-passthrough", "maximum", 1)
		dom, err := ask(t.Context(), r.behind, "define", func(l *rpc.Libvirt) (rpc.Domain, error) {
			return l.DomainDefineXMLFlags(text, rpc.DomainDefineValidate)
		})
		if err != nil {
			t.Errorf("libvirt %d refuses the bus %s: %v\n%s", p.libvirt, bus, err, text)
			continue
		}
		kept, err := ask(t.Context(), r.behind, "read", func(l *rpc.Libvirt) (string, error) { return l.DomainGetXMLDesc(dom, 0) })
		for _, part := range []string{"<direct ", "<extended ", "<xmm_input ", "<emsr_bitmap ", "discard_granularity"} {
			if err != nil || strings.Count(kept, part) != strings.Count(text, part) {
				t.Errorf("libvirt %d has not kept %s on the bus %s: %v\n%s", p.libvirt, part, bus, err, kept)
			}
		}
		r.wipe(t, dom)
	}
}

// Only a new server gets the hardware of version 4, and only what its host's libvirt and Linux have.
func TestDomainXML_WindowsGetsWhatItsHostHas(t *testing.T) {
	const debian12, debian13 = 9_000_000, 11_003_000
	for _, c := range []struct{ text, want string }{
		{windowsOn(t, cluster.HardwareV3, "virtio", debian13, 6, 12), ""},
		{windowsOn(t, cluster.HardwareV4, "virtio", debian12, 6, 12), "timers"},
		{windowsOn(t, cluster.HardwareV4, "scsi", debian13, 6, 1), "timers granularity"},
		{windowsOn(t, cluster.HardwareV4, "sata", debian13, 6, 12), "timers nested"},
		{windowsOn(t, cluster.HardwareV4, "virtio", debian13, 6, 2, 0), "timers nested granularity"},
	} {
		var dom libvirtxml.Domain
		if err := dom.Unmarshal(c.text); err != nil {
			t.Fatal(err)
		}
		v := dom.Features.HyperV
		for part, has := range map[string]bool{
			"timers": v.STimer.Direct != nil, "granularity": strings.Contains(c.text, `discard_granularity="65536"`),
			"nested": usesNestedHyperV(&dom) && v.EMSRBitmap != nil && v.TLBFlush.Direct != nil && v.TLBFlush.Extended != nil,
		} {
			if has != strings.Contains(c.want, part) {
				t.Errorf("want %q, but %s is %t in\n%s", c.want, part, has, c.text)
			}
		}
	}
}

// Windows may be frozen only once its agent is known to announce a copy backup.
func TestSelectCopyBackup_SetsTheOptionOrRefuses(t *testing.T) {
	const windows, started, failed = `{"id":"mswindows"}`, `{"pid":7}`, `{"exited":true,"exitcode":1}`
	const refused = "unable to execute QEMU agent command: it has been disabled"
	prints := func(value string) string {
		out := base64.StdEncoding.EncodeToString([]byte("\r\n    VssOption    REG_DWORD    " + value + "\r\n\r\n"))
		return `{"exited":true,"out-data":"` + out + `"}`
	}
	for name, c := range map[string]struct {
		marked          bool
		answers         []string
		sets, mayFreeze bool
	}{
		"Linux":              {false, []string{`{"id":"debian"}`}, false, true},
		"unknown system":     {false, []string{refused}, false, true},
		"silent agent":       {false, []string{"Guest agent is not responding"}, false, false},
		"full backup":        {false, []string{windows, started, prints("0x1"), started, `{"exited":true}`}, true, true},
		"copy backup":        {true, []string{started, prints("0x5")}, false, true},
		"old agent":          {true, []string{started, failed}, false, false},
		"no guest-exec":      {true, []string{refused}, false, false},
		"locked registry":    {true, []string{started, prints("0x1"), started, failed}, true, false},
		"reg.exe that hangs": {true, []string{started, `{"exited":false}`}, false, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var calls []string
			err := scriptedAgent(&calls, c.answers...).selectCopyBackup(t.Context(), c.marked)
			sets := strings.Contains(strings.Join(calls, ""), `"/d","0x5"`)
			if sets != c.sets || (err == nil) != c.mayFreeze {
				t.Errorf("%s: the error is %v after %q", name, err, calls)
			}
		})
	}
}

// A guest that keeps its own time is left alone after a short pause, also if its host's clock differs.
func TestClockLags_OnlyIfFarBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for lag, want := range map[time.Duration]bool{-time.Hour: false, 4 * time.Second: false, 6 * time.Second: true} {
			agent := scriptedAgent(new([]string), fmt.Sprint(time.Now().Add(-lag).UnixNano()))
			if got, err := agent.clockLags(t.Context()); got != want || err != nil {
				t.Errorf("a lag of %v gives %t, %v", lag, got, err)
			}
		}
	})
}

// Under AppArmor, a detach would take the target of another disk's move out of the guest's profile.
func TestDetachDisk_WaitsForAMoveUnderAppArmor(t *testing.T) {
	d := &Driver{store: store{root: t.TempDir()}, cfg: Config{URI: defaultURI, VirtType: QEMU}}
	d.caps.caps = &libvirtxml.Caps{Host: libvirtxml.CapsHost{CPU: &libvirtxml.CapsHostCPU{Arch: "x86_64"},
		SecModel: []libvirtxml.CapsHostSecModel{{Name: "apparmor"}}}}
	id := testGuest().Stamp.Instance
	at, err := d.store.at(id)
	if err == nil {
		err = errors.Join(os.MkdirAll(at.dir, 0o700), d.checkProfileMayReload(t.Context(), id, "other"),
			d.store.beginMove(id, moveRecord{ID: "move", Disk: virt.DiskRoot, Device: "vda"}))
	}
	if err != nil {
		t.Fatal(err)
	}
	if err := d.DetachDisk(t.Context(), id, "other"); !errors.Is(err, errDiskMoving) {
		t.Errorf("the detach ended with %v", err)
	}
	d.caps.caps.Host.SecModel = nil
	if err := d.checkProfileMayReload(t.Context(), id, "other"); err != nil {
		t.Errorf("without AppArmor: %v", err)
	}
}
