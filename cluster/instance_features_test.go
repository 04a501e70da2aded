package cluster

import (
	"maps"
	"strings"
	"testing"
)

// mixedHosts has the QEMU host n1, which declares nothing, and the Xen host n2 with the server x.
func mixedHosts(t *testing.T) *testCluster {
	w := newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	w.editNode(first, func(n *Node) { n.Host.Type = "QEMU" })
	w.editNode("n2", func(n *Node) {
		n.Host.Type, n.Host.Capabilities = "Xen", NewCapabilities(BusXen, []string{ModeHVM, ModeParavirtual})
	})
	w.do(createOnXen("x", nil))
	w.reports("x", power(PowerRunning))
	return w
}

func createOnXen(id string, more map[string]string) *CreateInstances {
	o := create(id, "n2")
	o.Spec.Boot.Properties = map[string]string{"hw_disk_bus": BusXen, "hw_vm_mode": ModeParavirtual}
	maps.Copy(o.Spec.Boot.Properties, more)
	o.Spec.Boot.Layout, _ = NewDiskLayout(o.Spec.Boot.Properties)
	return o
}

// A node of an earlier release declares nothing, and can do what it could before.
func TestCapabilities_UndeclaredAreThoseOfQEMU(t *testing.T) {
	for _, c := range []Capabilities{{}, QEMUCapabilities()} {
		if !c.Has(FeatureHA) || c.Missing() != nil || !c.Runs("") || c.Runs(ModeParavirtual) {
			t.Errorf("%+v lacks %v", c, c.Missing())
		}
	}
}

// A new server goes to Xen only if its image, or the hosts that it may use, leave no other choice.
func TestWithHypervisor_ChoosesXenOnlyIfNothingElseSuits(t *testing.T) {
	v := mixedHosts(t).s.View()
	for _, c := range []struct {
		property, value string
		only            NodeID
		bus             string
	}{
		{"os_type", "linux", "", ""},
		{"img_hv_type", "kvm", "", ""},
		{"img_hv_type", "Xen", "", BusXen},
		{"hw_vm_mode", "pvh", "", BusXen},
		{"hw_vm_mode", "hvm", "", ""},
		{"hw_disk_bus", BusVirtio, "n2", BusXen},
		{"hw_disk_bus", BusSCSI, "n2", ""},
		{"img_hv_type", "qemu", "n2", ""},
	} {
		got := v.WithHypervisor(map[string]string{c.property: c.value}, func(n *Node) bool { return c.only == "" || n.ID == c.only })
		if HostBus(got) != c.bus || c.bus != "" && ImageHypervisor(got) != "xen" {
			t.Errorf("%+v gives %v", c, got)
		}
	}
}

// What a Xen host lacks is refused with its cause, and a QEMU server in the same cluster keeps it.
func TestApply_RefusesWhatTheHypervisorLacks(t *testing.T) {
	w := mixedHosts(t)
	w.attachNew("v", "x")
	w.guestSays("v", "x", func(r *AttachmentReport) { r.Attached = true })
	w.wantDisks("x", "root=xvda v=xvdb config=sr0")
	shared := someVolume("m")
	shared.Volume.Type = "local-multiattach"
	w.do(shared)
	limited := someFlavor()
	limited.ID, limited.ExtraSpecs = "limited", map[string]string{"quota:disk_total_iops_sec": "10"}
	for words, op := range map[string]Op{
		"watchdog cannot destroy":  &UpdateInstance{ID: "x", Metadata: &map[string]string{KeyHA: "true"}},
		"cannot mirror disks":      &UpdateInstance{ID: "x", Metadata: &map[string]string{KeyReplicas: "2"}},
		"(hw_firmware_type)":       createOnXen("y", map[string]string{"hw_firmware_type": "uefi"}),
		"(hw_vif_model)":           createOnXen("y", map[string]string{"hw_vif_model": "e1000"}),
		"quota:disk_total_iops":    &BeginMove{ID: "x", Operation: "o", What: OpResize, Flavor: &limited},
		"with local disks":         &BeginMove{ID: "x", Operation: "o", What: OpLive},
		"rescue mode":              &RescueInstance{ID: "x"},
		"change its hypervisor":    &RebuildInstance{ID: "x", Image: disk},
		"multi-attach":             attach("m", "x"),
		"unless its server is sto": &ExtendVolume{ID: "v", SizeGiB: 5, InUse: true},
		"has no screen":            someConsole("x", "1"),
	} {
		w.refuse(op, Conflict, words)
	}
	w.active("q")
	w.do(&UpdateInstance{ID: "q", Metadata: &map[string]string{KeyHA: "true"}})
	w.do(&UpdateInstance{ID: "x", Metadata: &map[string]string{KeyHA: "false"}})
	w.do(createOnXen("y", map[string]string{"hw_firmware_type": "bios", "hw_vif_model": BusVirtio, "os_distro": "debian"}))
}

// A drain does not try to migrate local disks live where that cannot work.
func TestWayOut_FollowsTheHypervisor(t *testing.T) {
	w := mixedHosts(t)
	if kind, why := w.s.View().WayOutIf(w.instance("x"), false); kind != "" || !strings.Contains(why, "local disks") {
		t.Errorf("the way out is %q: %s", kind, why)
	}
	if kind, _ := w.s.View().WayOutIf(w.instance("x"), true); kind != OpMigrate {
		t.Errorf("the cold way out is %q", kind)
	}
}
