package reconcile

import (
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/configdrive"
)

// A guest is told what kind of key it is given: one for SSH goes to authorized_keys, a certificate to Windows.
func TestMetadata_NamesTheKindOfKey(t *testing.T) {
	for key, kind := range map[string]string{
		"ssh-ed25519 AAAA user": "ssh", "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n": "x509", "": "",
	} {
		in := &cluster.Instance{}
		in.Spec.KeyName, in.Spec.PublicKey = "mine", key
		got := metadata(in, "nova", nil).Keys
		if kind == "" && len(got) != 0 || kind != "" && !slices.Equal(got, []configdrive.Key{{Name: "mine", Type: kind, Data: key}}) {
			t.Errorf("%q is given as %+v, want the type %q", key, got, kind)
		}
	}
}

// A port is switched off. Its card has no link.
func TestGuest_ACardWhosePortIsDownHasNoLink(t *testing.T) {
	c := newCloud(t)
	c.must(&cluster.PutNetwork{Network: cluster.Network{ID: "net", Project: "p1", Name: "lan", Physical: "lan"}})
	c.must(&cluster.PutPort{Port: cluster.Port{ID: "port", Project: "p1", Network: "net", MAC: "fa:00:00:00:00:01", Down: true}})
	c.create(one, here)
	in := c.instance(one).Clone()
	in.Ports = []cluster.PortID{"port"}
	view, _ := c.Latest()
	node, _ := view.Node(here)
	if cards, _, err := networkCards(in, view, node); err != nil || len(cards) != 1 || !cards[0].Down {
		t.Errorf("its cards are %+v, %v", cards, err)
	}
}

// Files that a user gave are in the config drive, where cloud-init finds them.
func TestMetadata_HasTheFilesOfTheInstance(t *testing.T) {
	in := &cluster.Instance{}
	in.Spec.Files = []cluster.InjectedFile{{Path: "/etc/motd", Content: []byte("hi")}}
	if got := metadata(in, "nova", nil).Personality; len(got) != 1 || got[0].Path != "/etc/motd" || string(got[0].Content) != "hi" {
		t.Errorf("its files are %v", got)
	}
}

// What an operator bounds in a flavor arrives at the driver, also for cards; keys that mean nothing any more keep no guest off. The guest finds a card by
// its tag.
func TestGuest_IsTunedAsItsFlavorSays(t *testing.T) {
	c := newCloud(t)
	c.must(&cluster.PutNetwork{Network: cluster.Network{ID: "net", Project: "p1", Name: "lan", Physical: "lan"}})
	c.must(&cluster.PutPort{Port: cluster.Port{ID: "port", Project: "p1", Network: "net", MAC: "fa:00:00:00:00:01", DeviceTag: "public"}})
	c.create(one, here)
	in := c.instance(one).Clone()
	in.Ports = []cluster.PortID{"port"}
	in.Spec.Flavor.ExtraSpecs = map[string]string{"quota:vif_inbound_average": "100", "quota:cpu_shares": "512", "hw:sound_model": "ich9"}
	view, _ := c.Latest()
	g, err := Guest(in, view, here, named{})
	if err != nil {
		t.Fatal(err)
	}
	if about := string(g.ConfigDrive["openstack/latest/meta_data.json"]); !strings.Contains(about, `"tags":["public"]`) && !strings.Contains(about, `"tags": ["public"]`) {
		t.Errorf("the guest does not find its card by its tag: %s", about)
	}
	if g.Tuning.CPU.Shares != 512 || len(g.NICs) != 1 {
		t.Errorf("tuned %+v, with the cards %+v", g.Tuning, g.NICs)
	}
}

// named has every image, under its own name.
type named struct{ Images }

func (named) Base(img cluster.BootImage) (path, format string, ok bool) {
	return "/" + string(img.Image), "raw", true
}

// A rescued instance boots the kernel of the rescue image with that image's command line, and its own root stays its own.
func TestBootFrom_RescueBootsFromItsOwnImages(t *testing.T) {
	parts := func(prefix string) []cluster.BootImage {
		return []cluster.BootImage{{Part: cluster.BootDisk, Image: cluster.ImageID(prefix + "disk")},
			{Part: cluster.BootKernel, Image: cluster.ImageID(prefix + "kernel")}, {Part: cluster.BootRamdisk, Image: cluster.ImageID(prefix + "ramdisk")}}
	}
	in := &cluster.Instance{Images: parts("")}
	in.Spec.Boot.Properties = map[string]string{cmdlineProperty: "own"}
	in.Spec.Flavor.DiskGiB = 3
	var g virt.Guest
	if err := bootFrom(&g, in, named{}); err != nil {
		t.Fatal(err)
	}
	own := virt.RootDisk{Base: "/disk", BaseFormat: "raw", SizeGiB: 3}
	if g.Root != own || g.Rescue != nil || g.Kernel != (virt.Kernel{Path: "/kernel", Ramdisk: "/ramdisk", Cmdline: "own"}) {
		t.Errorf("%+v", g)
	}
	in.Mode.Rescue = &cluster.Rescue{Images: parts("rescue-"), Cmdline: "rescue"}
	if err := bootFrom(&g, in, named{}); err != nil {
		t.Fatal(err)
	}
	if g.Root != own || g.Rescue == nil || g.Rescue.Base != "/rescue-disk" ||
		g.Kernel != (virt.Kernel{Path: "/rescue-kernel", Ramdisk: "/rescue-ramdisk", Cmdline: "rescue"}) {
		t.Errorf("rescued: %+v, %+v", g, g.Rescue)
	}
}
