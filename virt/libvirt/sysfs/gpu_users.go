package sysfs

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

const (
	vendorNVIDIA = "10de:"
	switchFiles  = "/dev/nvidia-nvswitch" // and a number, or ctl
)

var deviceMinor = lazyregexp.New(`Device Minor:\s*(\d+)`)

// isNVSwitch tells the switches of an HGX board from the chipset's other bridges of their class.
func (f *function) isNVSwitch() bool {
	return strings.HasPrefix(f.class, "0680") && strings.HasPrefix(f.ID, vendorNVIDIA)
}

// addGPUProblems marks the GPUs that cannot be taken from their driver. NVIDIA's would block until the
// last process has closed the card.
func (h Host) addGPUProblems(functions []*function) {
	programs := sync.OnceValue(h.openDevices)
	for _, f := range functions {
		dir := h.path(pciDevices, f.Address)
		if f.Problem != "" || strings.Contains(linked(dir, "driver"), "vfio") && len(f.Types) == 0 {
			continue
		}
		f.bootDisplay = read(dir, "boot_vga") == "1"
		for _, file := range h.deviceFiles(f) {
			if name, open := programs()[file]; open {
				f.Problem = fmt.Sprintf("the host's program %s has %s open", name, file)
			}
		}
		if len(h.glob(pciDevices, f.Address, "mdev_supported_types/*/devices/*")) > 0 {
			f.Problem = "it has mediated devices, such as vGPUs"
		} else if h.IsVGPUFunction(f.Address) || f.Parent != "" && len(f.Types) > 0 && strings.HasPrefix(f.ID, vendorNVIDIA) {
			f.Problem = "it works only as a vGPU of a mediated type"
		}
	}
}

// deviceFiles returns the files through which programs use a GPU. The display of a BMC cannot render
// and gets none, which spares most hosts the search of all processes.
func (h Host) deviceFiles(f *function) (files []string) {
	if f.isNVSwitch() && h.Driver(f.Address) != "" {
		return []string{switchFiles}
	}
	if m := deviceMinor.FindStringSubmatch(read(h.path("proc/driver/nvidia/gpus", f.Address), "information")); m != nil {
		files = append(files, "/dev/nvidia"+m[1])
	}
	if render := h.glob(pciDevices, f.Address, "drm/renderD*"); len(render) > 0 {
		for _, node := range slices.Concat(render, h.glob(pciDevices, f.Address, "drm/card*")) {
			files = append(files, "/dev/dri/"+filepath.Base(node))
		}
	}
	return files
}

// openDevices names a program for each file below /dev that is open. All NVSwitches count as one.
func (h Host) openDevices() map[string]string {
	programs := map[string]string{}
	for _, fd := range h.glob("proc/[0-9]*/fd/*") {
		file, _ := os.Readlink(fd) // It may be closed by now.
		if strings.HasPrefix(file, switchFiles) {
			file = switchFiles
		}
		if strings.HasPrefix(file, "/dev/") && programs[file] == "" {
			programs[file] = printable(read(filepath.Dir(filepath.Dir(fd)), "comm"))
		}
	}
	return programs
}
