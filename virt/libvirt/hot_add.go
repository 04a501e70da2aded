package libvirt

import (
	"fmt"

	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/virt"
)

// A guest boots with all of its memory as ordinary RAM, so that it needs no driver for it. Memory that
// is added later comes from one virtio-mem device. Unlike with DIMMs, the host sees how much of it the
// guest has taken, and can withdraw an offer that the guest ignores.

const (
	virtioMem   = "virtio-mem"
	memoryAlias = "ua-memory"

	memoryBlockKiB = 2 << 10 // the size of a transparent huge page, below which QEMU warns
)

// addHotAdd gives a definition the maximums of cluster.Hardware.HotAdd. Only PCs get them.
func addHotAdd(dom *libvirtxml.Domain, g virt.Guest, p platform) {
	if p.domainType == mockDomain || p.arch != "x86_64" || withoutFirmwareDMA.MatchString(dom.OS.Type.Machine) {
		return
	}
	limit := g.Hardware.HotAdd
	if limit.VCPUs > int64(g.VCPUs) {
		dom.VCPU.Current, dom.VCPU.Value = uint(g.VCPUs), uint(limit.VCPUs)
	}
	if limit.MemoryMiB <= g.MemoryMiB {
		return
	}
	spareGiB := uint(limit.MemoryMiB-g.MemoryMiB+1023) >> 10 // Linux uses only whole blocks of 128 MiB or more.
	if dom.CPU == nil {
		dom.CPU = &libvirtxml.DomainCPU{}
	}
	dom.CPU.Numa = &libvirtxml.DomainNuma{Cell: []libvirtxml.DomainCell{{ID: new(uint), CPUs: fmt.Sprintf("0-%d", dom.VCPU.Value-1)}}}
	dom.Devices.Memorydevs = []libvirtxml.DomainMemorydev{{
		Model: virtioMem,
		Alias: &libvirtxml.DomainAlias{Name: memoryAlias},
		Target: &libvirtxml.DomainMemorydevTarget{
			Size:      &libvirtxml.DomainMemorydevTargetSize{Value: spareGiB << 20, Unit: "KiB"},
			Node:      &libvirtxml.DomainMemorydevTargetNode{},
			Block:     &libvirtxml.DomainMemorydevTargetBlock{Value: memoryBlockKiB, Unit: "KiB"},
			Requested: &libvirtxml.DomainMemorydevTargetRequested{Unit: "KiB"},
		},
	}}
	setBootMemory(dom, g.MemoryMiB)
}

// memoryDevice returns the domain's virtio-mem device, or nil. Its sizes are in KiB.
func memoryDevice(dom *libvirtxml.Domain) *libvirtxml.DomainMemorydev {
	for i, m := range dom.Devices.Memorydevs {
		if m.Model == virtioMem {
			return &dom.Devices.Memorydevs[i]
		}
	}
	return nil
}

// setBootMemory sets the ordinary RAM of a definition that has a virtio-mem device. libvirt counts
// the device's whole size as the domain's memory.
func setBootMemory(dom *libvirtxml.Domain, sizeMiB int64) {
	boot := uint(sizeMiB) << 10
	total := boot + memoryDevice(dom).Target.Size.Value
	dom.MaximumMemory = &libvirtxml.DomainMaxMemory{Value: total, Unit: "KiB", Slots: 1}
	dom.Memory = &libvirtxml.DomainMemory{Value: total, Unit: "KiB"}
	dom.CurrentMemory = &libvirtxml.DomainCurrentMemory{Value: boot, Unit: "KiB"}
	dom.CPU.Numa.Cell[0].Memory, dom.CPU.Numa.Cell[0].Unit = boot, "KiB"
}

// sizeView is what domainView holds of a domain's vCPUs and memory.
type sizeView struct {
	VCPU struct {
		Max     int `xml:",chardata"`
		Current int `xml:"current,attr"` // 0: Max
	} `xml:"vcpu"`
	TotalKiB int64 `xml:"memory"`
	Spare    struct {
		SizeKiB      int64 `xml:"size"`
		RequestedKiB int64 `xml:"requested"`
		CurrentKiB   int64 `xml:"current"`
	} `xml:"devices>memory>target"` // of the virtio-mem device; zero: there is none
}

func (v sizeView) vcpus() int {
	if v.VCPU.Current > 0 {
		return v.VCPU.Current
	}
	return v.VCPU.Max
}

func (v sizeView) bootMiB() int64 { return (v.TotalKiB - v.Spare.SizeKiB) >> 10 }

// memoryMiB returns the memory that the guest has or may take.
func (v sizeView) memoryMiB() int64 {
	return v.bootMiB() + max(v.Spare.RequestedKiB, v.Spare.CurrentKiB)>>10
}
