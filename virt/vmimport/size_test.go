package vmimport

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
)

// outcome gives the refusals of a file's machine or, if there are none, the files and sizes of its
// disks. Further disks may be in the folder "more".
func outcome(t *testing.T, dir, name string) string {
	t.Helper()
	all, err := ReadFile(t.Context(), filepath.Join(dir, name), []string{filepath.Join(dir, "more")})
	if err != nil {
		return err.Error()
	}
	text := strings.Join(all[0].Refusals, " ")
	if text == "" {
		for _, d := range all[0].Disks {
			text += fmt.Sprintf("<%s %d>", d.Origin, d.Bytes>>20)
		}
	}
	return strings.ReplaceAll(text, dir+"/", "")
}

// A copy of a Proxmox machine gets the file of each volume, and never a namesake or a part of one.
func TestReadFile_FindsTheFileOfAProxmoxVolume(t *testing.T) {
	const (
		raw   = "truncate -s 2G vm-1-disk-0; "
		qcow2 = "qemu-img create -f qcow2 vm-1-disk-0.qcow2 "
		moved = "unused0: local:1/vm-1-disk-0.qcow2"
	)
	for _, tc := range []struct{ line, script, want string }{
		{moved, raw + qcow2 + "2G", "<vm-1-disk-0 2048>"},
		{moved, qcow2 + "2G", "could be the copy of"},
		{"", qcow2 + "2G", "<vm-1-disk-0.qcow2 2048>"},
		{"scsi1: local:1/vm-1-disk-0.qcow2,size=1G", raw + qcow2 + "1G", "<vm-1-disk-0 2048><vm-1-disk-0.qcow2 1024>"},
		{"", "truncate -s 700M vm-1-disk-0", "(700 MiB) instead of 2147483648 bytes (2 GiB)"},
		{"", qcow2 + "3G", "(3 GiB) instead of"},
		{"", "truncate -s 2G vm-1-disk-0.raw; " + qcow2 + "2G", "move the wrong one away"},
		{"", raw + "mkdir more; cd more; " + raw, "move the wrong one away"},
		{"unused0: lvm:vm-1-disk-0", raw, "could be the copy of"},
		{"unused0: lvm:vm-1-disk-0", raw + "mkdir tank; cd tank; " + raw, "<tank/vm-1-disk-0 2048>"},
		{"efidisk0: lvm:vm-1-disk-0,size=4M", raw, "<vm-1-disk-0 2048>"},
		{"scsi1: lvm:vm-1-disk-1,size=10M", raw + "truncate -s 12M vm-1-disk-1", "<vm-1-disk-1 12>"},
	} {
		dir := newSource(t, "printf 'scsi0: tank:vm-1-disk-0,size=2G\r\n"+tc.line+"\r\n' >1.conf; "+tc.script)
		if got := outcome(t, dir, "1.conf"); !strings.Contains(got, tc.want) {
			t.Errorf("with %q after %s: %s", tc.line, tc.script, got)
		}
	}
}

// The other sources refuse a disk that is cut off or may be another one, and name what they cannot read.
func TestReadFile_RefusesWrongAndTruncatedFiles(t *testing.T) {
	testenv.NeedPrograms(t, "qemu-io", "mkfs.ext4")
	const (
		// The last cluster of this file belongs to its first table.
		used = `f=vm-100-disk-0.qcow2; qemu-img resize $f 1G; qemu-io -c 'write 600M 64k' -c 'write 1M 64k' $f; `
		put  = `put() { printf "$2" | dd of=vm-100-disk-1 bs=1 seek=$1 conv=notrunc; }; `
	)
	for _, tc := range []struct{ file, script, want string }{
		{"domain.xml", used, "<vm-100-disk-0.qcow2 1024>"},
		{"domain.xml", used + "truncate -s -64K $f", "truncated"},
		{"domain.xml", used + "truncate -s -4K $f", "truncated"},
		{"domain.xml", "mkfs.ext4 vm-100-disk-1 8M", "<vm-100-disk-1 8>"},
		{"domain.xml", "mkfs.ext4 vm-100-disk-1 8M; truncate -s 3M vm-100-disk-1", "need 8388608 bytes"},
		{"domain.xml", put + `put 450 '\203\0\0\0\0\10\0\0\0\10'; put 510 '\125\252'`, "need 2097152 bytes"},
		{"domain.xml", put + `put 512 'EFI PART'; put 544 '\377\17'`, "need 2097152 bytes"},
		{"domain.xml", ": >vm-100-disk-1", "is empty"},
		{"domain.xml", "mkdir more; cp a more/vm-100-disk-1", "move the wrong one away"},
		{"100.conf", `sed -i "s|ovmf|& # UEFI|" 100.conf`, "not a value of Proxmox's setting bios"},
		{"shop.ova", "", "<shop-disk1.vmdk in shop.ova 2048>"},
		{"vmware.ovf", "cp a shop-disk1.vmdk", "(1 MiB) instead of 2147483648"},
		{"vmware.ovf", `sed -i 's|ovf:id="file1"|& ovf:size="999999"|' vmware.ovf`, "instead of 999999"},
		{"vmware.ovf", `sed -i 's|ovf:id="file2"|ovf:id="file1"|' vmware.ovf`, "two File elements"},
		{"vmware.ovf", `sed -i 's|shop%20data|old/shop-disk1|' vmware.ovf`, "both found in"},
		{"vmware.ovf", `sed -i 's|SPARSE "shop-disk1|SPARSE "Disk  (C:)|' shop-disk1.vmdk; grep -q C: shop-disk1.vmdk`, "<shop-disk1.vmdk 2048>"},
		{"x", `echo '<Envelope><Content xsi:type="ovf:VirtualSystem_Type"/></Envelope>' >x`, "OVF 0.9"},
		{"x", `echo '.encoding = "UTF-8' >x`, "line 1 of the .vmx file"},
	} {
		if got := outcome(t, newSource(t, tc.script), tc.file); !strings.Contains(got, tc.want) {
			t.Errorf("after %s: %s", tc.script, got)
		}
	}
}

// A disk of the same size from another export is noticed by the manifest, before anything is copied.
func TestDisk_OpenChecksTheManifest(t *testing.T) {
	dir := newSource(t, `sha256sum --tag *.vmdk >vmware.mf; tar rf shop.ova vmware.mf; cp a "shop data-flat.vmdk"`)
	summary(t, filepath.Join(dir, "shop.ova"))
	all, err := ReadFile(t.Context(), filepath.Join(dir, "vmware.ovf"), nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := all[0].Disks[1].Open(t.Context()); err == nil || !strings.Contains(err.Error(), "checksum") {
		t.Errorf("the disk opens with %v", err)
	}
}
