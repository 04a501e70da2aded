package libvirt

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	rpc "github.com/digitalocean/go-libvirt"
	"github.com/google/uuid"
	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

func descriptorOf(loader, template, machines, features string) []byte {
	return fmt.Appendf(nil, `{"interface-types": ["uefi"], "mapping": {"device": "flash", "executable": {"filename": %q, "format": "raw"},
		"nvram-template": {"filename": %q, "format": "raw"}}, "targets": [{"architecture": "x86_64", "machines": [%s]}], "features": [%s]}`,
		loader, template, machines, features)
}

// The images are in Debian's order, which begins with the one that has keys enrolled.
func TestChooseUEFI_HasSecureBootOnlyWhenAskedAndKeepsItsChoice(t *testing.T) {
	dir := t.TempDir()
	const q35, both, smm = `"pc-q35-*"`, `"pc-q35-*", "pc-i440fx-*"`, `"secure-boot", "requires-smm"`
	for name, d := range map[string]struct {
		size               int
		machines, features string
	}{"40-keys": {8, q35, smm + `, "enrolled-keys"`}, "50-smm": {8, q35, smm}, "60-plain": {8, both, ""}, "70-small": {4, both, ""}} {
		path := filepath.Join(dir, name)
		for file, content := range map[string][]byte{path: make([]byte, d.size), path + ".json": descriptorOf(path, path, d.machines, d.features)} {
			if err := os.WriteFile(file, content, 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, c := range []struct {
		machine      string
		kind         cluster.Firmware
		pinned, want string
		size         int64
	}{
		{"q35", cluster.FirmwareUEFI, "", "60-plain", 0},
		{"pc-q35-7.2", cluster.FirmwareSecureBoot, "", "40-keys", 0},
		{"q35", "", "", "40-keys", 8},
		{"pc", "", "", "60-plain", 8},
		{"q35", cluster.FirmwareUEFI, "50-smm", "50-smm", 8},
		{"q35", cluster.FirmwareUEFI, "gone", "70-small", 4},
		{"q35", cluster.FirmwareUEFI, "gone", "2 bytes of variables", 2},
		{"pc", cluster.FirmwareSecureBoot, "", "Secure Boot keys", 0},
	} {
		u, err := chooseUEFI(uefiImages([]string{dir}, "x86_64", c.machine), c.kind, filepath.Join(dir, c.pinned), c.size)
		if got := fmt.Sprint(u.loader, err); !strings.Contains(got, c.want) {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

func FuzzParseDescriptor(f *testing.F) {
	f.Add(descriptorOf("/a", "/b", `"pc-q35-*"`, ""))
	f.Add(descriptorOf("a", "", `"["`, "1"))
	f.Fuzz(func(t *testing.T, text []byte) {
		if u, ok := parseDescriptor(text); ok && (!plainPath(u.loader) || !plainPath(u.template)) {
			t.Errorf("accepted %+v", u)
		}
	})
}

func FuzzUnpackPart(f *testing.F) {
	f.Add([]byte("variables"))
	f.Add([]byte("\x1f\x8b\x08"))
	f.Fuzz(func(t *testing.T, content []byte) {
		_, _ = unpackPart(content) // it must not panic
		if got, err := unpackPart(packed(t, content)); err != nil || !bytes.Equal(got, content) {
			t.Errorf("got %q, %v", got, err)
		}
	})
}

func packed(t *testing.T, content []byte) []byte {
	t.Helper()
	path := filepath.Join(t.TempDir(), "part")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	part, err := packFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return part
}

// A node's own files are newer than the committed state while the epoch lasts, and older afterwards.
func TestPlanFirmware_TakesTheNewerState(t *testing.T) {
	dir := t.TempDir()
	d := &Driver{cfg: Config{DataDir: dir}, store: store{root: dir}, testSettings: testSettings{chroot: t.TempDir()}}
	if err := os.Mkdir(filepath.Join(dir, string(testID)), 0o700); err != nil {
		t.Fatal(err)
	}
	files, _ := d.firmwarePaths(testID)
	build := func(epoch uint64, committed, want string) {
		t.Helper()
		g := testGuest()
		g.Hardware.TPM = "tpm-tis"
		g.Firmware = virt.GuestFirmware{Epoch: epoch, Committed: &cluster.FirmwareState{TPM: packed(t, []byte(committed))}}
		plan, err := d.planFirmware(t.Context(), g, testPlatforms["qemu"])
		if err == nil {
			err = plan.apply()
		}
		if got, _ := os.ReadFile(files.tpm); err != nil || string(got) != want {
			t.Fatalf("in epoch %d the TPM has %q, want %q: %v", epoch, got, want, err)
		}
	}
	build(1, "committed", "committed")
	if err := os.WriteFile(files.tpm, []byte("local"), 0o600); err != nil {
		t.Fatal(err)
	}
	build(1, "committed", "local")
	if _, err := d.FirmwareState(t.Context(), testID, 2, 2); !errors.Is(err, virt.ErrNotFound) {
		t.Errorf("the files of epoch 1 pass for those of epoch 2: %v", err)
	}
	build(2, "moved", "moved")
	if err := os.Truncate(files.tpm, 0); err != nil { // as a power loss may leave it
		t.Fatal(err)
	}
	build(2, "moved", "moved")
	build(3, "", "")
}

// The emulator is listed only where swtpm is installed.
func TestHardwareTraits_FollowWhatIsInstalled(t *testing.T) {
	for backend, want := range map[string]bool{"emulator": true, "passthrough": false} {
		caps := &libvirtxml.DomainCaps{Devices: &libvirtxml.DomainCapsDevices{TPM: &libvirtxml.DomainCapsDevice{Enums: []libvirtxml.DomainCapsEnum{
			{Name: "model", Values: []string{"tpm-tis", "tpm-crb"}}, {Name: "backendModel", Values: []string{backend}}}}}}
		traits := hardwareTraits(caps, nil)
		if slices.Contains(traits, cluster.TraitTPM2) != want || slices.Contains(traits, cluster.TraitTPMCRB) != want ||
			!slices.Contains(traits, cluster.TraitNoUEFI) || slices.Contains(traits, cluster.TraitSecureBoot) {
			t.Errorf("with backend %s and no firmware: %v", backend, traits)
		}
	}
}

// equippedGuest asks for every device at once.
func equippedGuest(g virt.Guest) virt.Guest {
	g.VCPUs = 4
	g.Properties = map[string]string{propOSType: "windows", propVideoModel: "vga"}
	g.Hardware = cluster.Hardware{Firmware: cluster.FirmwareBIOS, TPM: "tpm-crb", Tablet: "virtio", Keyboard: true, VideoMiB: 32, PMU: "off",
		HyperV: true, HPET: true, BootMenu: true, HideHypervisor: true, MaxSockets: 2}
	g.NICs = []virt.NIC{{Port: cluster.PortID(uuid.NewString()), MAC: ownMAC, Tap: "knqueues", Queues: 4, PackedRing: true}}
	return g
}

// Each option reaches the definition. QEMU does not start an emulated guest with all enlightenments.
func TestDomainXML_HasTheHardwareThatWasAskedFor(t *testing.T) {
	for name, all := range map[string]bool{"kvm": true, "qemu": false} {
		text, err := domainXML(equippedGuest(testGuest()), testPlatforms[name], testPlace)
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range []string{`<tpm model="tpm-crb">`, `persistent_state="yes"`, `type="tablet" bus="virtio"`, `type="keyboard" bus="virtio"`,
			`vram="32768"`, `<pmu state="off"`, `<relaxed state="on"`, `"hypervclock" present="yes"`, `offset="localtime"`, `"hpet" present="yes"`,
			`<bootmenu enable="yes"`, `<hidden state="on"`, `sockets="2" cores="2" threads="1"`, `queues="4"`, `packed="on"`} {
			if !strings.Contains(text, want) {
				t.Errorf("%s lacks %s", name, want)
			}
		}
		if strings.Contains(text, "<vpindex") != all || strings.Contains(text, "<synic") != all {
			t.Errorf("%s has the wrong enlightenments:\n%s", name, text)
		}
	}
}

// libvirt and QEMU start a guest with every device, change and add NICs with several queues, and keep
// the TPM's state when the domain is undefined. It goes with the disks.
func TestQEMU_BootsWithEveryOptionAndKeepsItsTPM(t *testing.T) {
	r := newRig(t, needQEMU(t), defaultURI)
	d, ctx, id := r.Driver.(*Driver), t.Context(), cluster.InstanceID(uuid.NewString())
	g := equippedGuest(r.guest(t))
	g.Stamp = virt.Stamp{Cluster: testCluster, Instance: id, Generation: 1, Epoch: 1}
	boot(t, r, g)
	changed, added := g.NICs[0], g.NICs[0]
	changed.Down = true
	added.Port, added.MAC = cluster.PortID(uuid.NewString()), otherMAC
	for _, n := range []virt.NIC{changed, added} {
		if err := d.AttachNIC(ctx, id, n); err != nil {
			t.Fatal(err)
		}
	}
	dom, _ := d.find(ctx, id)
	if text, err := d.definition(ctx, dom); err != nil || strings.Count(text, "queues='4'") != 2 {
		t.Errorf("want two NICs with four queues: %v\n%s", err, text)
	}
	if err := d.Remove(ctx, id); err != nil {
		t.Fatal(err)
	}
	if state, err := d.FirmwareState(ctx, id, 1, 0); err != nil || len(state.TPM) == 0 {
		t.Errorf("the TPM's state did not survive the undefine: %v", err)
	}
	if err := d.RemoveDisks(ctx, id, virt.AllEpochs, 0); err != nil {
		t.Fatal(err)
	}
	if there, err := exists(d.tpmDir(id)); there || err != nil {
		t.Errorf("the TPM's state outlives the disks: %v", err)
	}
}

// A UEFI guest of the release has libvirt's choice of firmware and no label. Its variables must be
// saved, and its next definition must have the same firmware and keep them.
func TestQEMU_AnEarlierUEFIGuestKeepsItsFirmware(t *testing.T) {
	r := newRig(t, needQEMU(t), defaultURI)
	d, ctx, id := r.Driver.(*Driver), t.Context(), cluster.InstanceID(uuid.NewString())
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	run := func() string {
		t.Helper()
		must(d.Start(ctx, id))
		dom, err := d.find(ctx, id)
		must(err)
		text, err := ask(ctx, d.rpc, "read", func(l *rpc.Libvirt) (string, error) { return l.DomainGetXMLDesc(dom, 0) })
		must(errors.Join(err, d.Stop(ctx, id, virt.Destroy)))
		return strings.Join(regexp.MustCompile(`<loader.*</loader>|<smm[^>]*>`).FindAllString(text, -1), " ")
	}
	g := r.guest(t)
	g.Stamp, g.Properties = virt.Stamp{Cluster: testCluster, Instance: id, Generation: 1, Epoch: 1}, map[string]string{propFirmware: "uefi"}
	at, _ := d.store.at(id)
	p, err := d.platform(ctx)
	must(err)
	released, err := domainXML(g, p, at)
	must(errors.Join(err, d.makeFiles(ctx, g, at), d.define(ctx, released)))
	before := run()
	saved, err := d.FirmwareState(ctx, id, 1, 1)
	if err != nil || len(saved.Variables) == 0 {
		t.Fatalf("its variables cannot be saved: %v", err)
	}
	g.Firmware = virt.GuestFirmware{Epoch: 1, Committed: &cluster.FirmwareState{Variables: packed(t, []byte("older"))}}
	must(d.Build(ctx, g))
	if kept, err := d.FirmwareState(ctx, id, 1, 1); err != nil || !bytes.Equal(kept.Variables, saved.Variables) {
		t.Errorf("its variables were replaced: %v", err)
	}
	if after := run(); after != before || !strings.Contains(before, "secure='yes'") {
		t.Errorf("its firmware was %s, and is %s", before, after)
	}
}
