// Package v2vtest replaces virt-v2v and guestfish, which take minutes without KVM, with scripts.
package v2vtest

import (
	"os"
	"path/filepath"
	"testing"
)

// Enables returns the commands with which a script reports devices, in virt-v2v's words.
func Enables(block, net string) string {
	return "\nprintf 'gcaps_block_bus = " + block + `\ngcaps_net_bus = ` + net + `\n' >&2` + "\n"
}

// Fails is the commands with which a script fails as virt-v2v does.
const Fails = `
echo '{ "message": "no bootloader detected", "type": "error" }' >&2; exit 1`

// Install makes a shell script the virt-v2v of this test. It finds the overlays as disk0.qcow2 and so
// on. Install returns a folder that the script's user can enter.
func Install(t *testing.T, script string) string {
	t.Helper()
	dir, err := os.MkdirTemp("/tmp", "v2vtest-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	for name, text := range map[string]string{
		"virt-v2v-in-place": script, "nbdkit": "", "guestfish": `echo 'auto ens33' >>settings; sed -un 's/^echo //p'`,
	} {
		path := filepath.Join(dir, name)
		for _, err := range []error{os.WriteFile(path, []byte("#!/bin/sh -e\n"+text), 0o755), os.Chmod(path, 0o755), os.Chmod(dir, 0o755)} {
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	return dir
}
