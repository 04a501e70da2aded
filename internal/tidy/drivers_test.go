package tidy

import (
	"go/ast"
	"go/types"
	"slices"
	"testing"
)

// onlyQEMU lists the interfaces of package virt that the libvirt driver has and the simulated one lacks,
// and why. What uses them takes another branch in every test without real guests.
var onlyQEMU = map[string]string{
	"CPUSharer":           "simulated guests use no CPU time",
	"ChangeMover":         "simulated changes are found by checksums, so a backup after a move reads all data",
	"DiskLimiter":         "simulated disks have no limits",
	"DiskFiles":           "its caller makes a reflink of a qcow2 file, and simulated disks are raw",
	"DiskTimer":           "simulated guests do not share the time of a device",
	"FirmwareFiles":       "simulated guests have neither UEFI variables nor a TPM",
	"HotplugReporter":     "only guests with disks in Ceph need it",
	"LayerMerger":         "simulated guests cannot write to a SAN",
	"JobWatcher":          "it only saves calls to libvirt",
	"MediaChanger":        "simulated guests read no CD-ROM",
	"MigrationAdapter":    "simulated hosts describe a guest in the same way",
	"RBDNamespaceChecker": "simulated guests cannot write to Ceph",
	"SlotReporter":        "simulated guests have no PCI slots",
	"SpaceReclaimer":      "simulated guests discard nothing",
	"VolumeLister":        "it only saves calls to libvirt",
	"Waker":               "simulated guests do not suspend themselves",
}

func TestDrivers_TheSimulatedOneHasWhatQEMUHas(t *testing.T) {
	var problems []string
	lacking := onlyInLibvirt(sources(t))
	for _, name := range lacking {
		if onlyQEMU[name] == "" {
			problems = append(problems, "the simulated driver lacks virt."+name)
		}
	}
	for name := range onlyQEMU {
		if !slices.Contains(lacking, name) {
			problems = append(problems, "virt."+name+" is listed, but not only QEMU has it")
		}
	}
	reportAll(t, problems, "Implement the interface in virt/sim, or say why not in onlyQEMU.")
}

// onlyInLibvirt compares the methods of both drivers with virt's interfaces by their names.
func onlyInLibvirt(all []*source) (names []string) {
	methods, interfaces := map[string]bool{}, map[string][]string{}
	for _, s := range all {
		if s.test || !below(s.folder, "virt") {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				if n.Recv != nil && types.ExprString(n.Recv.List[0].Type) == "*Driver" {
					methods[s.folder+" "+n.Name.Name] = true
				}
				return false
			case *ast.TypeSpec:
				if i, ok := n.Type.(*ast.InterfaceType); ok && s.folder == "virt" {
					for _, m := range i.Methods.List {
						for _, name := range m.Names {
							interfaces[n.Name.Name] = append(interfaces[n.Name.Name], name.Name)
						}
					}
				}
			}
			return true
		})
	}
	for name, wanted := range interfaces {
		has := func(folder string) bool {
			return !slices.ContainsFunc(wanted, func(m string) bool { return !methods[folder+" "+m] })
		}
		if has("virt/libvirt") && !has("virt/sim") {
			names = append(names, name)
		}
	}
	return names
}
