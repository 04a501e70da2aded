package image_test

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/virt/image"
)

// qemuOpens opens a disk read-only with the options that a node uses to convert it.
func qemuOpens(t *testing.T, format image.Format, b []byte) error {
	t.Helper()
	path := filepath.Join(t.TempDir(), "disk")
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
	defer os.Remove(path)
	driver := string(format)
	if format == image.VHD {
		driver = "vpc,force_size_calc=current_size"
	}
	out, err := exec.CommandContext(t.Context(), "qemu-img", "info", "--image-opts", "driver="+driver+",file.filename="+path).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w: %s", err, bytes.ReplaceAll(bytes.TrimSpace(out), []byte(path), nil))
	}
	return nil
}

// streamFooter is where the footer of streamVMDK lies.
const streamFooter = 64*kib + 512

// logEntry puts one complete entry without descriptors into the log of a VHDX.
func logEntry(id string) edit {
	return func(b []byte) []byte {
		return apply(b, more(2*mib-len(b)), text(vhdxLog, "loge"), le32(vhdxLog+8, 4*kib), le64(vhdxLog+16, 1),
			text(vhdxLog+32, id), le64(vhdxLog+48, 2*mib), le64(vhdxLog+56, 2*mib), crc(vhdxLog, 4*kib))
	}
}

// The inspection accepts the layouts of other programs that qemu-img opens, and refuses with a
// reason those that it cannot open.
func TestCheck_AgreesWithQEMU(t *testing.T) {
	testenv.NeedPrograms(t, "qemu-img")
	sparse := func(old, new string) []byte {
		changed := strings.Replace(descriptor("monolithicSparse", `RW 2097152 SPARSE "d.vmdk"`), old, new, 1)
		return vmdk(text(512, changed+strings.Repeat("\x00", 100)))
	}
	for name, c := range map[string]struct {
		format  image.Format
		b       []byte
		refusal string
	}{
		"second directory only in the footer": {image.VMDK, streamVMDK(le64(48, 0)), ""},
		"its flag only in the footer":         {image.VMDK, streamVMDK(le32(8, 1), le64(48, 1<<64-1)), ""},
		"change tracking was on":              {image.VMDK, sparse("#DDB", `changeTrackPath="d-ctk.vmdk"`), ""},
		"large descriptor":                    {image.VMDK, vmdk(more(mib), le64(36, 2048), le64(56, 2100)), ""},
		"footer without its marker":           {image.VMDK, streamVMDK(le32(streamFooter-512+12, 0)), "footer"},
		"no end of the stream":                {image.VMDK, streamVMDK(le32(streamFooter+512+12, 1)), "footer"},
		"stream with large grain tables":      {image.VMDK, streamVMDK(le32(44, 1024), le32(streamFooter+44, 1024)), "grains"},
		"grains begin after the end":          {image.VMDK, vmdk(le64(64, 1000)), "truncated"},
		"no content ID":                       {image.VMDK, sparse("parentCID=ffffffff\n", ""), "parentCID"},
		"short footer":                        {image.VHD, apply(vhd(), cut(2048+511)), ""},
		"padded":                              {image.VHD, apply(vhd(), more(4*kib)), ""},
		"block after the end":                 {image.VHD, vhd(be32(1536, 4)), "truncated"},
		"VHD of 3 TiB":                        {image.VHD, vhd(more(48*kib), be64(48, 3<<40), be32(512+28, 12<<10), be32(512+32, 256*mib)), "2,040 GiB"},
		"VDI with large sectors":              {image.VDI, vdi(le32(0x168, 4096)), "sectors"},
		"clean VHDX":                          {image.VHDX, vhdx(), ""},
		"pending log":                         {image.VHDX, vhdx(text(vhdxHeader2+48, "log"), logEntry("log")), "qemu-img check -r all"},
		"log in the older header":             {image.VHDX, vhdx(text(vhdxHeader1+48, "log"), logEntry("log")), ""},
		"log with only old entries":           {image.VHDX, vhdx(text(vhdxHeader2+48, "log"), logEntry("old")), ""},
		"equal headers, as by Disk2vhd":       {image.VHDX, vhdx(le64(vhdxHeader2+8, vhdxHeader1)), ""},
		"one torn header":                     {image.VHDX, apply(vhdx(), text(vhdxHeader2+20, "x")), ""},
		"two torn headers":                    {image.VHDX, apply(vhdx(), text(vhdxHeader1+20, "x"), text(vhdxHeader2+20, "x")), "headers"},
		"torn region table":                   {image.VHDX, apply(vhdx(), text(vhdxRegions+200, "x")), "regions"},
		"sectors of 4 KiB":                    {image.VHDX, vhdx(le32(vhdxItems+16, 4096)), "sectors of 4096 bytes"},
		"short block table":                   {image.VHDX, vhdx(le64(vhdxItems+8, 1<<40)), "cover"},
	} {
		err, qemu := image.Check(c.format, inspect(t, c.b)), qemuOpens(t, c.format, c.b)
		if (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%s: got %v, want the refusal %q", name, err, c.refusal)
		}
		if (qemu == nil) != (c.refusal == "") {
			t.Errorf("%s: qemu-img disagrees: %v", name, qemu)
		}
	}
}

// Each byte of each format's headers is changed in turn. qemu-img must open whatever still passes.
func TestCheck_QEMUOpensWhatPasses(t *testing.T) {
	testenv.OnlyLong(t)
	testenv.NeedPrograms(t, "qemu-img")
	plain := func(b []byte) func(...edit) []byte {
		return func(edits ...edit) []byte { return apply(bytes.Clone(b), edits...) }
	}
	for _, c := range []struct {
		format image.Format
		make   func(...edit) []byte
		ranges []int // pairs of offset and length
	}{
		{image.QCOW2, qcow2, []int{4, 108}},
		{image.QCOW2, plain(qcow2(more(64*kib), be32(60, 1), be64(64, 320*kib))), []int{320 * kib, 40}},
		{image.VMDK, vmdk, []int{4, 76, 512 + 30, 36}},
		{image.VMDK, streamVMDK, []int{streamFooter - 512, 16, streamFooter, 80, streamFooter + 512, 16}},
		{image.VDI, vdi, []int{0x44, 16, 0x154, 52}},
		{image.VHD, vhd, []int{8, 56, 512 + 8, 28, 1536, 8}},
		{image.VHDX, vhdx, []int{vhdxHeader2 + 60, 20, vhdxRegions + 8, 72, vhdxMeta + 8, 56, vhdxItems, 28, vhdxBAT, 8}},
	} {
		for r := c.ranges; len(r) > 0; r = r[2:] {
			for at := r[0]; at < r[0]+r[1]; at++ {
				for _, flip := range []byte{0x06, 0x81} {
					b := c.make(func(b []byte) []byte { b[at] ^= flip; return b })
					if image.Check(c.format, inspect(t, b)) != nil {
						continue
					}
					if err := qemuOpens(t, c.format, b); err != nil {
						t.Errorf("%s passes with byte %d changed by %#x: %v", c.format, at, flip, err)
					}
				}
			}
		}
	}
}

// appliance is a descriptor with one disk, and the given text in its virtual system.
func appliance(system string) string {
	return `<Envelope><References><File id="f" href="d.vmdk"/></References><DiskSection><Disk fileRef="f"/></DiskSection>` +
		`<VirtualSystem>` + system + `</VirtualSystem></Envelope>`
}

func TestUnpacker_ReadsTheFirmwareOfEachVendor(t *testing.T) {
	const bios, uefi, secure = "false false", "true false", "true true"
	hardware := func(s string) string { return "<VirtualHardwareSection>" + s + "</VirtualHardwareSection>" }
	const efi, enforced = `<vmw:Config vmw:key="firmware" vmw:value="efi"/>`, `<vmw:Config vmw:key="uefi.secureBoot.enabled" vmw:value="TRUE"/>`
	xen := func(name, value string) string {
		return fmt.Sprintf(`<xenovf:VirtualSystemOtherConfigurationData Name=%q><xenovf:Value>%s</xenovf:Value>`+
			`</xenovf:VirtualSystemOtherConfigurationData>`, name, value)
	}
	for system, want := range map[string]string{
		``:                         bios,
		`<BiosType>1</BiosType>`:   bios,
		`<BiosType>2</BiosType>`:   uefi,
		`<BiosType> 3 </BiosType>`: secure,
		hardware(`<vmw:ExtraConfig vmw:key="firmware" vmw:value="EFI"/>`): uefi,
		hardware(`<vmw:Config vmw:key="firmware" vmw:value="bios"/>`):     bios,
		hardware(enforced):       bios,
		hardware(enforced + efi): secure,
		hardware(efi + `<vmw:Config vmw:key="bootOptions.efiSecureBootEnabled" vmw:value="true"/>`):                   secure,
		hardware(efi + `<vmw:Config vmw:key="bootOptions.efiSecureBootEnabled" vmw:value="false"/>`):                  uefi,
		hardware(xen("HVM_boot_params", "order=cd;firmware=uefi;") + xen("platform", "secureboot=true;")):             secure,
		hardware(`<System><vssd:VirtualSystemType>Microsoft:Hyper-V:SubType:2</vssd:VirtualSystemType></System>`):     uefi,
		`<vbox:Machine><Hardware><Firmware type="EFI64"/></Hardware></vbox:Machine>`:                                  uefi,
		`<vbox:Machine><Hardware><Firmware type="EFI" secureBootEnabled="true"/></Hardware></vbox:Machine>`:           secure,
		`<vbox:Machine><Hardware><Firmware><IOAPIC enabled="true"/></Firmware></Hardware></vbox:Machine><!-- efi -->`: bios,
	} {
		d, err := open(t, image.Unpacker{}, "", tarOf("a.ovf", appliance(system), "d.vmdk", string(streamVMDK())))
		if err != nil {
			t.Errorf("%s: %v", system, err)
		} else if got := fmt.Sprint(d.UEFI, d.SecureBoot); got != want {
			t.Errorf("%s: UEFI and Secure Boot are %s, want %s", system, got, want)
		}
	}
}

func TestUnpacker_TakesOVAsAsTheyAreBuilt(t *testing.T) {
	disk, plain := streamVMDK(), appliance("")
	wide := []byte("\xff\xfe")
	for _, unit := range utf16.Encode([]rune(`<?xml version="1.0" encoding="utf-16"?>` + plain)) {
		wide = append(wide, byte(unit), byte(unit>>8))
	}
	with := func(descriptor string, files ...string) []byte {
		return tarOf(append([]string{"a.ovf", descriptor, "d.vmdk", string(disk)}, files...)...)
	}
	for name, file := range map[string][]byte{
		"empty data disk":       with(strings.Replace(plain, "<Disk ", `<Disk capacity="8"/><Disk `, 1)),
		"floppy":                with(strings.Replace(plain, "<File ", `<File id="g" href="f.img"/><File `, 1), "f.img", "x"),
		"UTF-16":                with(string(wide)),
		"manifest lists itself": with(plain, "a.mf", manifest("a.mf", nil)+manifest("d.vmdk", disk)),
		"path in the manifest":  with(plain, "a.mf", manifest("/build/d.vmdk", disk)),
		"output of sha256sum":   with(plain, "a.mf", fmt.Sprintf("%x  d.vmdk\n", sha256.Sum256(disk))),
		"oVirt's export domain": tarOf("master/vms/v/v.ovf", `<Envelope><References><File id="i" href="g/i"/></References>`+
			`<Section><Disk fileRef="g/i" parentRef=""/></Section></Envelope>`, "images/g/i", string(disk)),
	} {
		if d, err := open(t, image.Unpacker{}, "", file); err != nil || d.Data.Size() != int64(len(disk)) {
			t.Errorf("%s: %v", name, err)
		}
	}
	for name, line := range map[string]string{
		"after its own line": manifest("a.mf", nil) + manifest("d.vmdk", nil),
		"from sha256sum":     fmt.Sprintf("%x *d.vmdk\n", sha256.Sum256(nil)),
	} {
		if _, err := open(t, image.Unpacker{}, "", with(plain, "a.mf", line)); err == nil || !strings.Contains(err.Error(), "does not match") {
			t.Errorf("a wrong checksum %s: %v", name, err)
		}
	}
}
