package backupfiles

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// Only root can read the host's kernels. supermin gets a readable copy of the newest that has modules.
func TestKernelEnv_CopiesAKernelThatOnlyRootReads(t *testing.T) {
	t.Setenv("SUPERMIN_KERNEL", "")
	t.Setenv("SUPERMIN_MODULES", "")
	root, scratch := t.TempDir(), t.TempDir()
	for _, name := range []string{
		"boot/vmlinuz-6.8.0-99", "boot/vmlinuz-6.8.0-100", "boot/vmlinuz-6.9.0-1", "lib/modules/6.8.0-99/modules.dep", "lib/modules/6.8.0-100/modules.dep",
	} {
		path := filepath.Join(root, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(name), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	env, err := kernelEnv(root, scratch)
	copied := filepath.Join(scratch, "vmlinuz-6.8.0-100")
	if err != nil || !slices.Equal(env, []string{"SUPERMIN_KERNEL_VERSION=6.8.0-100", "SUPERMIN_KERNEL=" + copied}) {
		t.Fatalf("the variables are %q: %v", env, err)
	}
	if data, _ := os.ReadFile(copied); string(data) != "boot/vmlinuz-6.8.0-100" || isPrivate(copied) {
		t.Errorf("the copy holds %q, or others cannot read it", data)
	}
}
