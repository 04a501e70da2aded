package image

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// maxVirtualBytes is the largest virtual size that an image may have: 16 TiB.
const maxVirtualBytes = 16 << 40

// Policy configures which images Check accepts.
type Policy struct {
	MaxVirtualBytes int64 // 0: the constant of that name
	Encrypted       bool  // encrypted images are wanted
}

// accepted lists, for each format that can be claimed, what the bytes must look like, and what they may look
// like besides: a disk has a partition table, an installation image is often a bootable disk too, and a Linux
// kernel begins with what was a boot sector.
var accepted = map[Format]struct{ must, may []Format }{
	Raw:   {may: []Format{GPT, MBR, Kernel, Ramdisk}},
	QCOW2: {must: []Format{QCOW2}},
	VMDK:  {must: []Format{VMDK}},
	VDI:   {must: []Format{VDI}},
	VHD:   {must: []Format{VHD}, may: []Format{GPT, MBR}},
	VHDX:  {must: []Format{VHDX}},
	ISO:   {must: []Format{ISO}, may: []Format{GPT, MBR, Kernel}},
	AMI:   {may: []Format{GPT, MBR}},
	AKI:   {may: []Format{Kernel, Ramdisk, MBR}},
	ARI:   {may: []Format{Ramdisk}},
}

// Check verifies that an image may be used in its declared format. Otherwise it returns a
// *cluster.Error with the code Invalid and the reason.
func Check(claimed Format, info Info) error { return Policy{}.Check(claimed, info) }

// Check is like the function Check, but applies this policy.
func (p Policy) Check(claimed Format, info Info) error {
	if problem := p.problem(claimed, info); problem != "" {
		return refuse("%s", problem)
	}
	return nil
}

// problem returns why an image may not be used, or "".
func (p Policy) problem(claimed Format, info Info) string {
	if p.MaxVirtualBytes == 0 {
		p.MaxVirtualBytes = maxVirtualBytes
	}
	rule, known := accepted[claimed]
	if !known {
		return fmt.Sprintf("disk format %q is not supported", claimed)
	}
	if k := info.Kind; k.document() || k != "" && claimed != AKI && claimed != ARI {
		return fmt.Sprintf("it claims to be %s and is %s: %s", claimed, k, k.advice())
	}
	missing := func(f Format) bool { return !slices.Contains(info.Formats, f) }
	foreign := func(f Format) bool { return !slices.Contains(rule.must, f) && !slices.Contains(rule.may, f) }
	switch {
	case slices.ContainsFunc(rule.must, missing), slices.ContainsFunc(info.Formats, foreign):
		return fmt.Sprintf("it claims to be %s and is %s", claimed, info.name())
	case len(info.Problems) > 0:
		return strings.Join(info.Problems, ", ")
	case info.Encrypted && !p.Encrypted:
		return "it is encrypted"
	case info.VirtualSize > p.MaxVirtualBytes:
		return fmt.Sprintf("its virtual size of %d bytes is more than %d", info.VirtualSize, p.MaxVirtualBytes)
	}
	return ""
}

func refuse(format string, args ...any) error {
	return cluster.Errorf(cluster.Invalid, "image is refused: "+format, args...)
}

// descriptions are users' words for the formats that cannot be claimed.
var descriptions = map[Format]string{
	GPT:       "a raw disk with a GPT",
	MBR:       "a raw disk with an MBR",
	Kernel:    "a kernel or another program",
	Ramdisk:   "a cpio archive or compressed data",
	LUKS:      "a disk encrypted with LUKS",
	QCOW:      "a disk in qcow version 1",
	QED:       "a QED disk",
	COWD:      "a VMware ESX sparse disk",
	Bochs:     "a Bochs disk",
	Parallels: "a Parallels disk",
	CLoop:     "a cloop disk",
	DMG:       "an Apple disk image",
}

// name says what the bytes look like.
func (i Info) name() string {
	if i.Size == 0 {
		return "empty"
	}
	if len(i.Formats) == 0 {
		return "raw data without a known header"
	}
	names := make([]string, len(i.Formats))
	for n, f := range i.Formats {
		names[n] = cmp.Or(descriptions[f], string(f))
	}
	return strings.Join(names, " and ")
}
