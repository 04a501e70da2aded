package vmimport

import (
	"strings"
	"testing"
)

func TestTranslate_KeepsEachNICsModel(t *testing.T) {
	m := &Machine{NICs: []NIC{{Model: "VmxNet3"}, {Model: "E1000E"}, {Model: "tulip"}}}
	got, want := strings.Join(Translate(m).NICModels, " "), "vmxnet3 e1000e vmxnet3"
	warnings := strings.Join(m.Warnings, "\n")
	if got != want || strings.Contains(warnings, "NIC 2 becomes") || !strings.Contains(warnings, "NIC 3 becomes") {
		t.Errorf("the models are %s, not %s, with the warnings %s", got, want, warnings)
	}
}

func TestTranslate_KeepsTheSocketsOfWindowsAndANetworkBoot(t *testing.T) {
	m := &Machine{VCPUs: 4, NICs: []NIC{{Model: "virtio"}}}
	m.Windows, m.BootsFirst, m.BootDisks = true, []string{"net0"}, 2
	if p := Translate(m).Properties; p["hw_cpu_cores"] != "1" || p["kilonova:boot_order"] != "nic1,disk,volume1" {
		t.Errorf("the properties are %v", p)
	}
}
