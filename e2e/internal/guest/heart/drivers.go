package main

import (
	"os"
	"path"
	"path/filepath"
	"strings"
	"syscall"
	"unsafe"
)

// finitModule is the number of finit_module(2) on amd64, which package syscall lacks.
const finitModule = 313

// modulesPath has the kernel's modules, and what depmod says of them: modules.dep and modules.alias, without directories.
const modulesPath = "/lib/modules"

// drivers loads kernel modules for the hardware that is there, as udev does: each device has a text that says what it is, and each driver patterns of
// those that it takes.
type drivers struct {
	needs  map[string][]string // by a module's file: those that are loaded before it, the last one first
	takes  []taker
	seen   map[string]bool // devices
	loaded map[string]bool
}

type taker struct{ pattern, module string }

// always are modules that no device on a bus asks for: events of keys, and the file system of config drives.
var always = []string{"evdev.ko", "isofs.ko"}

func readDrivers() (*drivers, error) {
	d := &drivers{needs: map[string][]string{}, seen: map[string]bool{}, loaded: map[string]bool{}}
	dep, err := os.ReadFile(modulesPath + "/modules.dep")
	if err != nil {
		return d, err
	}
	for line := range strings.Lines(string(dep)) {
		module, needs, _ := strings.Cut(line, ":")
		d.needs[module] = strings.Fields(needs)
	}
	aliases, err := os.ReadFile(modulesPath + "/modules.alias")
	if err != nil {
		return d, err
	}
	for line := range strings.Lines(string(aliases)) {
		if f := strings.Fields(line); len(f) == 3 {
			d.takes = append(d.takes, taker{f[1], f[2]})
		}
	}
	for _, m := range always {
		d.load(m)
	}
	return d, nil
}

// look loads what devices need that have come since the last look. Some drivers bring more devices.
func (d *drivers) look() {
	for more := true; more; {
		more = false
		for _, bus := range []string{"acpi", "pci", "virtio", "scsi", "xen"} {
			devices, _ := os.ReadDir("/sys/bus/" + bus + "/devices")
			for _, device := range devices {
				at := filepath.Join("/sys/bus", bus, "devices", device.Name(), "modalias")
				if d.seen[at] {
					continue
				}
				d.seen[at], more = true, true
				d.serve(fact(at))
			}
		}
	}
}

func (d *drivers) serve(device string) {
	for _, t := range d.takes {
		if ok, _ := path.Match(t.pattern, device); ok {
			d.load(t.module)
		}
	}
}

// load loads a module and what it needs. One that the kernel does not take is not tried again; what is missing then is seen soon enough.
func (d *drivers) load(module string) {
	if d.loaded[module] {
		return
	}
	d.loaded[module] = true
	for i := len(d.needs[module]) - 1; i >= 0; i-- {
		d.load(d.needs[module][i])
	}
	f, err := os.Open(filepath.Join(modulesPath, module))
	if err != nil {
		return
	}
	defer f.Close()
	options, _ := syscall.BytePtrFromString("")
	_, _, _ = syscall.Syscall(finitModule, f.Fd(), uintptr(unsafe.Pointer(options)), 0)
}
