package machine

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// buildSwitchTests compiles the tests of package vswitch into the hosts' directory of files.
func buildSwitchTests(t *testing.T, files string) {
	t.Helper()
	buildTests(t, files, "hostnet/vswitch")
}

// buildTests compiles the tests of a package, which its last part names, into the hosts' directory of files.
func buildTests(t *testing.T, files, pkg string) {
	t.Helper()
	build := exec.CommandContext(t.Context(), "go", "test", "-c", "-trimpath", "-o", filepath.Join(files, filepath.Base(pkg)+".test"), "../../"+pkg)
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("compile the tests of %s: %v: %s", pkg, err, out)
	}
}

// carryVLANs runs the switch's VLAN test on Debian's kernel. That test skips itself on a kernel
// without 802.1Q, so only a pass counts here.
func carryVLANs(t *testing.T, h *host) {
	h.step(t, "guests reach their own VLAN and no other", `
		cp /mnt/vswitch.test /tmp
		/tmp/vswitch.test -test.v -test.run '^TestApply_VLANs' | tee /tmp/vlans
		grep -q '^--- PASS: TestApply_VLANs' /tmp/vlans`)
}
