package disk

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestIsPlainMirror_LooksBelowPartitionsAndVolumes(t *testing.T) {
	sys := t.TempDir()
	for name, text := range map[string]string{
		"md0/md/level": "raid1", "md0/md0p1/partition": "1", "md5/md/level": "raid5", "sda/sda1/partition": "1",
		"lvm/dm/uuid": "LVM-a", "luks/dm/uuid": "CRYPT-LUKS2-a", "lvm-on-luks/dm/uuid": "LVM-b",
	} {
		path := filepath.Join(sys, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text+"\n"), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	for name, to := range map[string]string{
		"9:1": "md0/md0p1", "lvm/slaves/md0p1": "md0/md0p1", "luks/slaves/md0": "md0", "lvm-on-luks/slaves/luks": "luks",
	} {
		path := filepath.Join(sys, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.Symlink(filepath.Join(sys, to), path)); err != nil {
			t.Fatal(err)
		}
	}
	for device, want := range map[string]bool{
		"md0": true, "9:1": true, "lvm": true, "md5": false, "sda/sda1": false, "luks": false, "lvm-on-luks": false, "none": false,
	} {
		if got := isPlainMirror(filepath.Join(sys, device)); got != want {
			t.Errorf("%s: got %t", device, got)
		}
	}
}
