package sysfs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// On Linux 6.8 and later, NVIDIA's cards with SR-IOV have no mediated devices. A virtual function stays
// with NVIDIA's driver, and becomes a vGPU when the number of a type is written to it. The types get the
// names that they have as mediated devices.
const (
	currentType    = "nvidia/current_vgpu_type" // 0: none
	creatableTypes = "nvidia/creatable_vgpu_types"
	typePrefix     = "nvidia-"
)

var (
	creatableLine = lazyregexp.New(`(?m)^\s*(\d+)[ \t]*:(.*)$`)
	maxInstance   = lazyregexp.New(`max_instance=(\d+)`) // in the description of a mediated type

	// profileGiB finds the memory in a name such as L40S-4Q. It does not match one of MIG, such as
	// A100-1-5C, whose number also depends on the card's compute slices.
	profileGiB = lazyregexp.New(`^[^-]+(?:-[A-Za-z][^-]*)*-(\d+)[A-Z]$`)
)

// IsVGPUFunction reports whether a virtual function becomes a vGPU itself.
func (h Host) IsVGPUFunction(address string) bool {
	return read(h.path(pciDevices, address), currentType) != ""
}

// addVGPUTypes lists the types of such functions. The driver names only those that it could create now,
// so the ones that the card holds are added. An empty card's largest profile tells its memory.
func (h Host) addVGPUTypes(functions []*function) {
	held := map[string][]string{}
	for _, f := range functions {
		if id := number(read(h.path(pciDevices, f.Address), currentType), 0); id > 0 {
			held[f.Parent] = append(held[f.Parent], fmt.Sprint(typePrefix, id))
		}
	}
	for _, f := range functions {
		if !h.IsVGPUFunction(f.Address) {
			continue
		}
		cardGiB := 0
		for _, m := range creatableLine.FindAllStringSubmatch(read(h.path(pciDevices, f.Address), creatableTypes), -1) {
			t := cluster.MediatedType{Name: typePrefix + m[1], Count: 1, Profile: printable(m[2]), Function: true}
			f.Types, cardGiB = append(f.Types, t), max(cardGiB, match(profileGiB, t.Profile))
		}
		for i, t := range f.Types {
			if each := match(profileGiB, t.Profile); each > 0 && held[f.Parent] == nil {
				f.Types[i].PerCard = cardGiB / each
			}
		}
		for _, name := range held[f.Parent] {
			if !slices.ContainsFunc(f.Types, func(t cluster.MediatedType) bool { return t.Name == name }) {
				f.Types = append(f.Types, cluster.MediatedType{Name: name, Count: 1, Function: true})
			}
		}
	}
}

// createVGPU gives a function a type. Such a vGPU has no UUID, so a file named as the function records
// it. The file need not be durable, because the vGPU does not outlast a reboot.
func (h Host) createVGPU(address, kind, uuid string) error {
	id, dir := strings.TrimPrefix(kind, typePrefix), h.path(pciDevices, address)
	if read(h.VGPUDir, address) == uuid && read(dir, currentType) == id {
		return nil
	}
	if err := errors.Join(os.MkdirAll(h.VGPUDir, 0o700), h.clearVGPU(address)); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(h.VGPUDir, address), []byte(uuid), 0o600); err != nil {
		return err
	}
	err := os.WriteFile(filepath.Join(dir, currentType), []byte(id), 0o200)
	if err != nil || read(dir, currentType) != id {
		return errors.Join(fmt.Errorf("the driver did not create a vGPU of the type %s: the GPU may be full, or hold another type", kind), err)
	}
	return nil
}

// clearVGPU frees a function's share of its card. The driver refuses that while a guest has it open.
func (h Host) clearVGPU(address string) error {
	if dir := h.path(pciDevices, address); number(read(dir, currentType), 0) != 0 {
		if err := os.WriteFile(filepath.Join(dir, currentType), []byte("0"), 0o200); err != nil {
			return err
		}
	}
	if err := os.Remove(filepath.Join(h.VGPUDir, address)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// vgpus returns the recorded UUID of each function.
func (h Host) vgpus() map[string]string {
	all := map[string]string{}
	entries, _ := os.ReadDir(h.VGPUDir) // It is missing until the first vGPU.
	for _, e := range entries {
		all[e.Name()] = read(h.VGPUDir, e.Name())
	}
	return all
}
