package libvirt

import (
	"cmp"
	"slices"

	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/cluster"
)

// This file has the hardware of Windows guests that depends on the host's versions.

// The first versions of libvirt with discard_granularity, and with the modes of tlbflush.
const (
	libvirtWithGranularity = 9_007_000
	libvirtWithFlushModes  = 11_000_000
)

// discardGranularity lets Windows trim a virtio disk, which fails with QEMU's own value since the
// update of May 2026 (virtio-win, issue 1574).
const discardGranularity = 64 << 10

// alignDiscards gives a disk's element its granularity. QEMU takes only 512 bytes on IDE and SATA.
func (l *laidDisk) alignDiscards(d *libvirtxml.DomainDisk, p platform) {
	virtio := l.bus == cluster.BusVirtio || l.bus == cluster.BusSCSI
	if l.AlignDiscards && virtio && !l.cdrom && p.libvirt >= libvirtWithGranularity {
		d.BlockIO = cmp.Or(d.BlockIO, &libvirtxml.DomainDiskBlockIO{})
		d.BlockIO.DiscardGranularity = new(uint(discardGranularity))
	}
}

// hasEnlightenment reports whether libvirt, QEMU and KVM all have one of Hyper-V's enlightenments.
func (o *offers) hasEnlightenment(name string) bool {
	f := o.caps.Features
	lists := func(e libvirtxml.DomainCapsEnum) bool { return slices.Contains(e.Values, name) }
	return o.accelerator == string(KVM) && f != nil && f.HyperV != nil && slices.ContainsFunc(f.HyperV.Enums, lists)
}

// hasNestedHyperV reports whether addNestedHyperV works here. libvirt 11.3 does not list the modes
// of tlbflush, which KVM has since Linux 6.2.
func (o *offers) hasNestedHyperV() bool {
	return o.hasEnlightenment("xmm_input") && o.hasEnlightenment("emsr_bitmap") &&
		o.libvirt >= libvirtWithFlushModes && slices.Compare(o.linux, []int{6, 2}) >= 0
}

// addNestedHyperV adds the enlightenments that speed up the Hyper-V on which Windows runs with
// virtualization-based security (QEMU, docs/system/i386/hyperv.rst).
func addNestedHyperV(v *libvirtxml.DomainFeatureHyperV) {
	on := &libvirtxml.DomainFeatureState{State: "on"}
	v.XMMInput, v.EMSRBitmap, v.TLBFlush.Direct, v.TLBFlush.Extended = on, on, on, on
}

func usesNestedHyperV(dom *libvirtxml.Domain) bool {
	return dom.Features != nil && dom.Features.HyperV != nil && dom.Features.HyperV.XMMInput != nil
}
