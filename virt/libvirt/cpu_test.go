package libvirt

import (
	"context"
	"encoding/xml"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/virt"
)

// offersWith is what a host offers whose domain capabilities have these CPU modes.
func offersWith(t *testing.T, accelerator VirtType, modes string) *offers {
	o := &offers{accelerator: string(accelerator), host: cluster.HostPlatform{Models: "Haswell Nehalem"}}
	if err := xml.Unmarshal([]byte("<domainCapabilities><cpu>"+modes+"</cpu></domainCapabilities>"), &o.caps); err != nil {
		t.Fatal(err)
	}
	return o
}

// KVM guests get host-model where libvirt has it. A named model must exist and be usable.
func TestChooseCPU_FollowsTheSettingsAndTheHost(t *testing.T) {
	const passthrough = `<mode name="host-passthrough" supported="yes"/>`
	const named = `<mode name="host-model" supported="yes"/><mode name="custom" supported="yes">
		<model usable="yes">Haswell</model><model usable="yes">Nehalem</model><model usable="no">EPYC</model></mode>`
	x86, arm, emulated := offersWith(t, KVM, passthrough+named), offersWith(t, KVM, passthrough), offersWith(t, QEMU, named)
	for _, c := range []struct {
		host              *offers
		mode, model, want string
		err               error
	}{
		{x86, "", "", "host-model", nil},
		{arm, "", "", "host-passthrough", nil},
		{emulated, "", "", "maximum", nil},
		{x86, "host-passthrough", "", "host-passthrough", nil},
		{x86, "custom", "haswell", "custom Haswell", nil},
		{x86, "custom", "EPYC", "", ErrUnusableCPU},
		{x86, "custom", "Haswel", "", ErrUnknownCPUModel},
		{emulated, "host-passthrough", "", "", ErrUnusableCPU},
	} {
		mode, model, err := c.host.chooseCPU(c.mode, c.model)
		if got := strings.TrimSpace(mode + " " + model); got != c.want || !errors.Is(err, c.err) {
			t.Errorf("%s with %q %q: got %q, %v; want %q, %v", c.host.accelerator, c.mode, c.model, got, err, c.want, c.err)
		}
	}
}

// On a KVM host, a new guest gets host-model and one from an earlier release keeps host-passthrough.
// The pinned machine type is used if the host has it.
func TestPlatformFor_KeepsWhatAGuestHas(t *testing.T) {
	d := &Driver{cfg: Config{VirtType: KVM}, log: slog.New(slog.DiscardHandler)}
	d.caps.offers = offersWith(t, KVM, `<mode name="host-model" supported="yes"/>`)
	d.caps.offers.host.Machines = "pc-q35-6.2 pc-q35-7.2"
	if err := xml.Unmarshal([]byte("<capabilities><host><cpu><arch>x86_64</arch></cpu></host></capabilities>"), &d.caps.caps); err != nil {
		t.Fatal(err)
	}
	for pin, want := range map[virt.Platform]string{
		{}:                      "host-model",
		{WholeHostCPU: true}:    "host-passthrough",
		{Machine: "pc-q35-6.2"}: "host-model pc-q35-6.2",
		{Machine: "pc-q35-9.0"}: "host-model",
	} {
		g := virt.Guest{Platform: pin}
		p, err := d.platformFor(t.Context(), &g)
		if got := strings.TrimSpace(p.cpuMode + " " + g.Properties[propMachineType]); err != nil || got != want {
			t.Errorf("%+v: got %q, %v; want %q", pin, got, err, want)
		}
	}
}

// The first probe fails on an overloaded host. A later one finds that KVM works.
func TestProber_RepeatsAFailedProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		runs := 0
		p := &Prober{test: func(context.Context) error {
			if runs++; runs == 1 {
				return context.DeadlineExceeded
			}
			return nil
		}}
		if p.Usable(t.Context()) == nil {
			t.Fatal("the first probe succeeded")
		}
		for range 3 {
			time.Sleep(probeBackoff.Max)
			if err := p.Usable(t.Context()); err != nil || runs != 2 {
				t.Errorf("after %d probes: %v", runs, err)
			}
		}
	})
}

// The probe fails on a host that was not asked to emulate. The host takes no new guests and says why,
// and only guests that are emulated already stay so.
func TestAccelerator_NeverBeginsToEmulate(t *testing.T) {
	broken := errors.New("no such device")
	for _, c := range []struct {
		configured VirtType
		probe      error
		emulated   bool
		want       VirtType
		trouble    error
	}{
		{Auto, nil, true, KVM, nil},
		{Auto, broken, false, KVM, broken},
		{Auto, broken, true, QEMU, broken},
		{QEMU, broken, false, QEMU, nil},
	} {
		d := &Driver{cfg: Config{VirtType: c.configured}, log: slog.New(slog.DiscardHandler),
			prober: &Prober{test: func(context.Context) error { return c.probe }}}
		d.caps.kvm.emulated.Store(&c.emulated)
		got, err := d.accelerator(t.Context())
		if trouble := d.checkKVM(t.Context(), platform{domainType: string(got)}); got != c.want || err != nil || !errors.Is(trouble, c.trouble) {
			t.Errorf("%+v: got %s, %v, and the host reports %v", c, got, err, trouble)
		}
	}
}

// Two guests fit on the disk one at a time, but not together.
func TestSaveSpace_CountsSavesInProgress(t *testing.T) {
	var s saveSpace
	release, err := s.reserve(2*gib, 3*gib)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.reserve(2*gib, 3*gib); !errors.Is(err, virt.ErrNoSpace) {
		t.Errorf("the second save: %v", err)
	}
	release()
	if _, err := s.reserve(2*gib, 3*gib); err != nil {
		t.Errorf("after the first save failed: %v", err)
	}
}

// A Windows guest may wait a minute for VSS, and a large guest has more to flush.
func TestFreezeTimeout_FollowsTheMemory(t *testing.T) {
	if small, large := freezeTimeout(128*mib), freezeTimeout(256*gib); small <= time.Minute || large < 10*small {
		t.Errorf("a small guest has %s, and a large one %s", small, large)
	}
}

// Whatever is decoded from a domain's metadata survives another migration.
func FuzzDecodeBootRecord(f *testing.F) {
	want := cluster.GuestPlatform{Accelerator: "kvm", Version: 7_002_022, Machine: "pc-q35-7.2", Implied: "hypervisor",
		CPU: cluster.CPUDescription{Vendor: "Intel", Model: `a"<b`, Signature: "family 6 model 85 stepping 4", Features: "aes hypervisor"}}
	element, err := encodeBootRecord(want)
	if got, ok := decodeBootRecord("<other/>" + element); err != nil || !ok || got != want {
		f.Fatalf("%s decodes to %+v, %v", element, got, err)
	}
	f.Add(element)
	f.Add("<boot")
	f.Fuzz(func(t *testing.T, metadata string) {
		first, ok := decodeBootRecord(metadata)
		if !ok {
			return
		}
		element, err := encodeBootRecord(first)
		if second, _ := decodeBootRecord(element); err != nil || second != first {
			t.Errorf("%+v became %+v, %v", first, second, err)
		}
	})
}

// A running guest is described by what libvirt says of it, in each CPU mode, and its own host has
// all that it needs.
func TestQEMU_DescribesARunningGuest(t *testing.T) {
	testenv.Slow(t)
	b := newBench(t, func(g *virt.Guest) { g.Platform.Machine = "pc-q35-6.2" })
	for _, c := range []struct {
		mode, model string
		whole       bool
		has, lacks  string
	}{
		{mode: "custom", model: "Nehalem", has: "sse4.2", lacks: "aes"},
		{mode: "custom", model: "Nehalem", whole: true, has: "aes", lacks: "avx512f"},
		{mode: "host-model", has: "aes", lacks: "avx512f"},
	} {
		b.config.CPUMode, b.config.CPUModel, b.guest.Platform.WholeHostCPU = c.mode, c.model, c.whole
		d, err := New(b.config)
		b.must("open", err)
		t.Cleanup(func() { d.Close() })
		b.must("build", d.Build(b.ctx, b.guest))
		b.must("start", d.Start(b.ctx, b.id))
		g, err := d.GuestPlatform(b.ctx, b.id)
		b.must("describe the guest", err)
		h, err := d.Host(b.ctx)
		b.must("describe the host", err)
		if f := g.CPU.Features; !f.Has(c.has) || f.Has(c.lacks) || f.Without(h.Platform.CPU.Features) != "" ||
			g.CPU.Vendor != h.Platform.CPU.Vendor || g.Accelerator != "qemu" || g.Version != h.Version || g.Machine != "pc-q35-6.2" {
			t.Errorf("%+v: the guest is %+v on %+v", c, g, h.Platform)
		}
		b.must("stop", d.Stop(b.ctx, b.id, virt.Destroy))
	}
}

// The disk that libvirt saves to is too small for a guest's memory. Nothing is written, and the guest
// keeps running.
func TestQEMU_SaveWithoutSpaceIsRefused(t *testing.T) {
	testenv.Slow(t)
	b := newBench(t, func(g *virt.Guest) { g.MemoryMiB = 512 })
	b.must("start", b.driver.Start(b.ctx, b.id))
	var fs unix.Statfs_t
	b.must("measure", unix.Statfs(b.driver.seen(savedDir), &fs))
	release, err := b.driver.caps.saving.reserve(int64(fs.Bavail)*fs.Bsize-saveMargin, 1<<62) // as another guest's save would
	b.must("take the space", err)
	b.is("save", b.driver.Save(b.ctx, b.id), virt.ErrNoSpace)
	if p, err := b.driver.power(b.ctx, b.dom()); p != virt.PowerRunning {
		t.Errorf("the guest is %v, %v", p, err)
	}
	release()
	b.must("save with space", b.driver.Save(b.ctx, b.id))
}
