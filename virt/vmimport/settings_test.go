package vmimport

import (
	"strings"
	"testing"
)

func TestTranslate_KeepsEachNICsModelIfTheClusterCan(t *testing.T) {
	for can, want := range map[bool]string{true: "vmxnet3 e1000e vmxnet3", false: "vmxnet3 vmxnet3 vmxnet3"} {
		m := &Machine{NICs: []NIC{{Model: "VmxNet3"}, {Model: "E1000E"}, {Model: "tulip"}}}
		got := strings.Join(TranslateFor(m, "", can).NICModels, " ")
		warnings := strings.Join(m.Warnings, "\n")
		if got != want || strings.Contains(warnings, "NIC 2 becomes") == can || !strings.Contains(warnings, "NIC 3 becomes") {
			t.Errorf("the models are %s, not %s, with the warnings %s", got, want, warnings)
		}
	}
}

func TestTranslate_KeepsTheSocketsOfWindowsAndANetworkBoot(t *testing.T) {
	m := &Machine{VCPUs: 4, NICs: []NIC{{Model: "virtio"}}}
	m.Windows, m.BootsFirst, m.BootDisks = true, []string{"net0"}, 2
	if p := Translate(m).Properties; p["hw_cpu_cores"] != "1" || p["kilonova:boot_order"] != "nic1,disk,volume1" {
		t.Errorf("the properties are %v", p)
	}
}
