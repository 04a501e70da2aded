package vmimport

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/kilonova/kilonova/internal/testenv"
)

// newSource makes a folder with the descriptors of testdata and their disks, and runs a script in it.
// Each disk begins with a byte of its own.
func newSource(t *testing.T, script string) string {
	t.Helper()
	testenv.NeedPrograms(t, "qemu-img", "qemu-nbd", "tar")
	dir := filepath.Join(t.TempDir(), "vm")
	if err := os.CopyFS(dir, os.DirFS("testdata")); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", `
		printf A >a; printf B >vm-100-disk-1; truncate -s 1M a vm-100-disk-1
		qemu-img convert -f raw -O qcow2 a vm-100-disk-0.qcow2
		qemu-img convert -f raw -O vmdk -o subformat=streamOptimized a shop-disk1.vmdk
		qemu-img convert -f raw -O vmdk -o subformat=monolithicFlat vm-100-disk-1 "shop data.vmdk"
		tar cf shop.ova vmware.ovf shop-disk1.vmdk shop\ data*
		`+script)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return dir
}

// identifiers matches the properties that TestDescriptors_KeepOrNameEachFact checks.
var identifiers = regexp.MustCompile(` hw_(disk_serial|nic_names|smbios_uuid):\S+| hw_smbios_serial:VMware-.{47}`)

// summary describes the only machine of a file, with the first byte of each disk.
func summary(t *testing.T, path string, diskDirs ...string) (text string, m *Machine) {
	t.Helper()
	all, err := ReadFile(t.Context(), path, diskDirs)
	if err != nil || len(all) != 1 {
		t.Fatalf("%s has %d machines: %v", path, len(all), err)
	}
	m = all[0]
	h := Translate(m)
	text = fmt.Sprintf("%s %d %d %v %v %v ", m.Name, m.VCPUs, m.MemoryMiB, h.Buses, h.MACs, h.Properties)
	text = identifiers.ReplaceAllString(text, "")
	for _, d := range m.Disks {
		first := []byte("-")
		if d.Open != nil {
			c, err := d.Open(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if _, err := c.ReadAt(first, 0); err != nil || c.Close() != nil {
				t.Fatal(err)
			}
		}
		text += fmt.Sprintf("%s%d", first, d.Bytes>>20)
	}
	return text, m
}

// Each kind of descriptor gives the machine's size, devices and disks, with the boot disk first. So
// it does after an editor on Windows has saved it.
func TestReadFile_KeepsTheHardwareAndTheOrderOfDisks(t *testing.T) {
	dir := newSource(t, "")
	const shop = "shop 2 640 [scsi scsi scsi] [00:50:56:aa:00:01] map[architecture:x86_64 hw_cpu_cores:2 hw_disk_bus:scsi hw_scsi_model:vmpvscsi hw_vif_model:vmxnet3] A2048B1024-3072"
	for name, want := range map[string]string{
		"shop.ova": shop, "vmware.ovf": shop,
		"shop.vmx": strings.NewReplacer("scsi scsi scsi", "scsi scsi", "A2048B1024-3072", "A1B1").Replace(shop),
		"100.conf": "db 4 4096 [scsi scsi] [bc:24:11:00:00:01] map[architecture:x86_64 hw_cpu_cores:2 hw_disk_bus:scsi hw_firmware_type:uefi " +
			"hw_scsi_model:virtio-scsi hw_vif_model:virtio os_secure_boot:required os_type:windows] A1B1",
		"domain.xml": "mail 3 2048 [virtio ide] [52:54:00:00:00:01] map[architecture:x86_64 hw_disk_bus:virtio hw_machine_type:pc hw_vif_model:e1000e] A1B1",
	} {
		path := filepath.Join(dir, name)
		if got, m := summary(t, path); got != want || len(m.Refusals) > 0 {
			t.Errorf("%s:\n got %s %q\nwant %s", name, got, m.Refusals, want)
		}
		text, _ := os.ReadFile(path)
		if name == "shop.ova" {
			continue
		}
		wide, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().Bytes(bytes.ReplaceAll(text, []byte("\n"), []byte(" \r\n")))
		if err := os.WriteFile(path, wide, 0o600); err != nil {
			t.Fatal(err)
		}
		if got, _ := summary(t, path); got != want {
			t.Errorf("%s in UTF-16: %s", name, got)
		}
	}
}

// What cannot be imported safely is refused with its cause, and no file outside the folder is opened.
func TestReadFile_Refuses(t *testing.T) {
	for _, tc := range []struct{ file, script, want string }{
		{"vmware.ovf", `mv shop-disk1.vmdk ..; sed -i 's|"shop-disk1|"../shop-disk1|' vmware.ovf`, "outside the descriptor's folder"},
		{"vmware.ovf", `mv shop-disk1.vmdk ..; ln -s ../shop-disk1.vmdk .`, "outside the descriptor's folder"},
		{"vmware.ovf", `sed -i 's|"shop data-flat|"../shop data-flat|' "shop data.vmdk"`, "outside its folder"},
		{"vmware.ovf", `sed -i 's| FLAT | VMFSRDM |' "shop data.vmdk"`, "raw device mapping"},
		{"vmware.ovf", `sed -i '2i parentFileNameHint="base.vmdk"' "shop data.vmdk"`, "snapshot"},
		{"vmware.ovf", `truncate -s 512 "shop data-flat.vmdk"`, "copy it again"},
		{"vmware.ovf", `sed -i 's|00:50:56:AA|01:50:56:AA|' vmware.ovf`, "MAC address"},
		{"100.conf", `qemu-img rebase -u -F raw -b "$PWD/a" vm-100-disk-0.qcow2`, "backing file"},
		{"100.conf", `sed -i '2i virtio0: /dev/disk/by-id/x' 100.conf`, "passed through"},
		{"100.conf", `sed -i '2i lock: suspended' 100.conf`, "running or suspended"},
		{"100.conf", `sed -i '2i scsi3: ceph:vm-100-disk-1' 100.conf`, "could be the copy of"},
		{"domain.xml", `sed -i 's|/nowhere/vm-100-disk-1|/other/vm-100-disk-0.qcow2|' domain.xml`, "both found in"},
		{"100.conf", `rm vm-100-disk-1`, "--disk-dir"},
		{"domain.xml", `sed -i "s|type='kvm'|& id='4'|" domain.xml`, "running"},
		{"domain.xml", `sed -i "s|<boot order='1'/>|<encryption format='luks'/>|" domain.xml`, "encrypted"},
	} {
		all, err := ReadFile(t.Context(), filepath.Join(newSource(t, tc.script), tc.file), nil)
		if err != nil {
			t.Fatal(err)
		}
		Translate(all[0])
		if !slices.ContainsFunc(all[0].Refusals, func(r string) bool { return strings.Contains(r, tc.want) }) {
			t.Errorf("after %s the refusals are %q", tc.script, all[0].Refusals)
		}
	}
}

// A disk that its descriptor calls raw stays raw, whatever its guest has written at its start. It may
// lie in a folder that the user lists.
func TestReadFile_NeverProbesARawDisk(t *testing.T) {
	dir := newSource(t, `rm vm-100-disk-1; mkdir ../other; cp vm-100-disk-0.qcow2 ../other/vm-100-disk-1`)
	if got, _ := summary(t, filepath.Join(dir, "domain.xml"), filepath.Join(dir, "../other")); !strings.HasSuffix(got, "A1Q0") {
		t.Errorf("it is %s", got)
	}
}

// No descriptor makes a parser or Translate panic.
func FuzzDescriptors(f *testing.F) {
	for _, name := range []string{"vmware.ovf", "100.conf", "domain.xml", "shop.vmx", "ova.xml"} {
		text, _ := os.ReadFile(filepath.Join("testdata", name))
		f.Add(text)
	}
	f.Add([]byte("# Disk DescriptorFile\nRW 2048 VMFS \"a-flat.vmdk\"\n"))
	open := func(string) (Disk, error) { return Disk{Bytes: 1}, nil }
	f.Fuzz(func(t *testing.T, text []byte) {
		all, _ := parseOVF(text, open)
		proxmox, _ := parseProxmox(text, "1.conf", func(proxmoxVolume) (Disk, error) { return open("") })
		libvirt, _ := parseLibvirt(text, func(string, string) (Disk, error) { return open("") })
		vmx, _ := parseVMX(text, "a.vmx", open)
		xen, _ := parseXVA(text, func(string, int64) (Disk, error) { return open("") })
		parseRBDAddress(string(text))
		for _, m := range append(append(all, xen...), proxmox, libvirt, vmx) {
			if m != nil && len(Translate(m).Buses) != len(m.Disks) {
				t.Errorf("a disk of %+v has no bus", m)
			}
		}
		if contentBytes(append(text[:len(text):len(text)], make([]byte, contentHead)...)) < 0 {
			t.Error("the content has a negative size")
		}
		if flat, size, err := ParseVMDK(text); err == nil && (size < 0 || filepath.Base(flat) != flat) {
			t.Errorf("the descriptor gives %q with %d bytes", flat, size)
		}
	})
}

// A disk changes without a read that notices it, as a block device does. Closing it reports that.
func TestContent_CloseReportsAChangedDisk(t *testing.T) {
	path := filepath.Join(newSource(t, ""), "a")
	d, err := OpenImage(path, "raw")
	if err != nil {
		t.Fatal(err)
	}
	c, err := d.Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(path, 512); err != nil {
		t.Fatal(err)
	}
	if err := c.Close(); err == nil {
		t.Error("the change is not reported")
	}
}
