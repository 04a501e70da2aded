package libvirt

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// A vGPU that is a virtual function is passed through without libvirt changing its driver.
func TestDomainXML_PassesAVGPUFunctionThrough(t *testing.T) {
	p := testPlatforms["kvm"]
	p.vgpus = []string{"0000:42:00.0"}
	text, err := domainXML(guestWithClaim(), p, testPlace)
	if err != nil || strings.Contains(text, `type="mdev"`) || strings.Count(text, `type="pci" managed="no"`) != 3 {
		t.Errorf("%v:\n%s", err, text)
	}
}

// libvirt accepts two GPUs whose audio is a function of the same device, also in a second definition.
// An older server keeps separate devices.
func TestQEMU_DefinesAGPUAndItsAudioAsOneDevice(t *testing.T) {
	r := newRig(t, needQEMU(t), defaultURI)
	d, ctx := r.Driver.(*Driver), t.Context()
	for _, c := range []struct {
		machine string
		joined  bool
	}{{"q35", true}, {"pc", true}, {"q35", false}} {
		g, id := r.guest(t), cluster.InstanceID(uuid.NewString())
		g.Stamp = virt.Stamp{Cluster: testCluster, Instance: id, Generation: 1, Epoch: 1}
		g.Properties, g.Hardware.Defaults.Multifunction = map[string]string{"hw_machine_type": c.machine}, c.joined
		g.Layout = guestWithLayout("virtio", 0).Layout
		g.Claim = &cluster.HardwareClaim{Devices: []cluster.ClaimedDevice{
			{Address: "0000:f1:00.0", Companions: []string{"0000:f1:00.1"}}, {Address: "0000:f2:00.1", Companions: []string{"0000:f2:00.0"}},
		}}
		for range 2 {
			err := d.Build(ctx, g)
			dom, findErr := d.find(ctx, id)
			definition, readErr := d.readDomain(ctx, dom, 0)
			if err := errors.Join(err, findErr, readErr); err != nil {
				t.Fatal(err)
			}
			for i := 0; i < 4; i += 2 {
				gpu, audio := definition.Devices.Hostdevs[i].Address.PCI, definition.Devices.Hostdevs[i+1].Address.PCI
				if joined := *gpu.Bus == *audio.Bus && *gpu.Slot == *audio.Slot && gpu.MultiFunction == "on"; joined != c.joined {
					t.Errorf("%+v: they are at %d:%d and %d:%d", c, *gpu.Bus, *gpu.Slot, *audio.Bus, *audio.Slot)
				}
			}
		}
		if err := d.Remove(ctx, id); err != nil {
			t.Fatal(err)
		}
	}
}
