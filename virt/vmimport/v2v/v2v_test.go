package v2v

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/vmimport"
	"github.com/kilonova/kilonova/virt/vmimport/v2v/v2vtest"
)

// converting returns a machine whose disk of 2 MiB has "s" in its first MiB, with a script as virt-v2v.
func converting(t *testing.T, script string) Options {
	testenv.NeedRoot(t)
	testenv.NeedPrograms(t, "qemu-img", "qemu-io", "setpriv")
	open := func(context.Context) (*vmimport.Content, error) {
		return &vmimport.Content{ReaderAt: strings.NewReader(strings.Repeat("s", 1<<20)), Data: []virt.Extent{{Length: 1 << 20}}, Close: func() error { return nil }}, nil
	}
	m := &vmimport.Machine{Disks: []vmimport.Disk{{Bytes: 2 << 20, Open: open}}, NICs: []vmimport.NIC{{}}}
	o := Options{Machine: m, MACs: []string{"52:54:00:00:00:01"}, TempDir: v2vtest.Install(t, script), Step: func(string) {}}
	t.Cleanup(func() {
		if left, _ := filepath.Glob(filepath.Join(o.TempDir, folderPrefix+"*")); len(left) > 0 {
			t.Errorf("%q is left", left)
		}
	})
	return o
}

// The changes have written data and written zeros, but no trims. The program is not root, and has
// neither this network nor the user's password.
func TestConvert_ReturnsWhatWasWritten(t *testing.T) {
	t.Setenv("OS_PASSWORD", "secret")
	r, err := Convert(t.Context(), converting(t, `[ "$(id -u)" != 0 ]; [ -z "$OS_PASSWORD" ]
		[ "$(readlink /proc/self/ns/net)" != '`+ownNetwork(t)+`' ]
		qemu-io -d unmap -c 'write -P 99 512 512' -c 'write -zu 128k 64k' -c 'discard 256k 512k' -c 'read -P 0 1M 1M' disk0.qcow2
		printf '%s\n' '{ "message": "look\nout", "type": "warning" }'`+v2vtest.Enables("ide", "rtl8139")))
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if want := []string{"NIC 1 keeps the name ens33.", "virt-v2v warns: look out"}; r.Devices != (Devices{Disk: vmimport.IDE, NIC: "rtl8139"}) || !slices.Equal(r.Notes, want) {
		t.Errorf("the result is %+v", r)
	}
	if want := []virt.Extent{{Length: 64 << 10}, {Offset: 128 << 10, Length: 64 << 10}}; !slices.Equal(r.Changes[0].Data, want) {
		t.Errorf("the changes are at %v", r.Changes[0].Data)
	}
	got := make([]byte, 4)
	if _, err := r.Changes[0].ReadAt(got, 510); err != nil || !bytes.Equal(got, []byte("sscc")) {
		t.Errorf("the changes hold %q: %v", got, err)
	}
}

func ownNetwork(t *testing.T) string {
	name, err := os.Readlink("/proc/self/ns/net")
	if err != nil {
		t.Fatal(err)
	}
	return name
}

func TestConvert_SaysWhyItFailed(t *testing.T) {
	for script, want := range map[string]string{v2vtest.Fails: "virt-v2v: no bootloader detected", "": "which devices", "echo crashed; exit 3": "crashed"} {
		if _, err := Convert(t.Context(), converting(t, script)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
}

// An interruption also ends the program's children. The folder of a killed conversion is removed.
func TestConvert_LeavesNothingWhenInterrupted(t *testing.T) {
	o := converting(t, `sleep 1000 & echo '{ "message": "Begun", "type": "message" }'; wait`)
	if err := os.MkdirAll(filepath.Join(o.TempDir, folderPrefix+"killed", "passt"), 0o700); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	o.Windows, o.Step = true, func(string) { cancel() }
	if _, err := Convert(ctx, o); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

func TestCheck_NamesWhatIsMissing(t *testing.T) {
	for _, name := range []string{"PATH", "VIRTIO_WIN", "VIRT_TOOLS_DATA_DIR"} {
		t.Setenv(name, filepath.Join(t.TempDir(), "absent"))
	}
	m := &vmimport.Machine{Windows: true}
	if Check(m, t.TempDir()); len(m.Refusals) != 3 || !strings.Contains(m.Refusals[1], "virtio-win") || !strings.Contains(m.Refusals[2], "rhsrvany") {
		t.Errorf("the refusals are %q", m.Refusals)
	}
}

func TestNameRules_KeepOnlyCertainNames(t *testing.T) {
	o := Options{MACs: []string{"a", "b"}, Serials: []string{"0123456789-0123456789-long", "drive-scsi1"}, Machine: &vmimport.Machine{
		NICs:  []vmimport.NIC{{Name: "ens224"}, {Name: "ens19", OtherName: "enp6s19"}},
		Disks: []vmimport.Disk{{WWN: "6000C29a-bc"}, {Serial: "drive-scsi1"}},
	}}
	for _, tc := range [][3]string{
		{"auto ens224.20 # ens19", `=="a", NAME=="", NAME="ens224"`, "ens19"},
		{"interface-name=enp6s19", `=="b", NAME=="", NAME="enp6s19"`, "ens224"},
		{"ifcfg-eth1", `=="b", NAME=="", NAME="eth1"`, "eth0"},
		{"auto eth0 eno1", "eno1, eth0, which match no NIC", "NAME="},
		{"/dev/disk/by-id/wwn-0x6000c29abc-part1 /srv", `"0123456789-012345678", ENV{DEVTYPE}=="partition", SYMLINK+="disk/by-id/wwn-0x6000c29abc-part%n"`, "NIC"},
		{"/dev/disk/by-id/scsi-0QEMU_QEMU_HARDDISK_drive-scsi1 /srv", `=="drive-scsi1"`, "no longer"},
		{"/dev/disk/by-id/scsi-0QEMU_QEMU_HARDDISK_drive-scsi11 /srv", "may no longer exist", "SYMLINK"},
	} {
		rules, notes := nameRules(o, tc[0])
		if got := rules + strings.Join(notes, "\n"); !strings.Contains(got, tc[1]) || strings.Contains(got, tc[2]) {
			t.Errorf("%s gives:\n%s", tc[0], got)
		}
	}
}

// Whatever a guest or its conversion prints, the rules stay text that guestfish reads as one string.
func FuzzGuestText(f *testing.F) {
	f.Add("auto ens3\n/dev/disk/by-id/ata-X_s")
	f.Add(`{ "message": "x", "type": "error" }`)
	f.Fuzz(func(t *testing.T, text string) {
		new(Result).readLine(text, func(string) {})
		m := &vmimport.Machine{NICs: []vmimport.NIC{{}}, Disks: []vmimport.Disk{{Serial: "s"}}}
		rules, _ := nameRules(Options{Machine: m, MACs: []string{"a"}, Serials: []string{"s"}}, text)
		if strings.ContainsFunc(rules, func(r rune) bool { return r > '~' || r == '\\' || r < ' ' && r != '\n' }) {
			t.Errorf("the rules are %q", rules)
		}
	})
}

func TestParseStaticAddress(t *testing.T) {
	for text, want := range map[string]string{
		"00-50-56-AA-00-01=192.0.2.5/24, 192.0.2.1,192.0.2.53": "00:50:56:aa:00:01:ip:192.0.2.5,192.0.2.1,24,192.0.2.53",
		"00:50:56:aa:00:01=192.0.2.5/24":                       "",
		"00:50:56:aa:00:01=192.0.2.5/24,router":                "",
	} {
		if got, err := ParseStaticAddress(text); got.option != want || (err != nil) != (want == "") {
			t.Errorf("%s gives %q: %v", text, got.option, err)
		}
	}
}
