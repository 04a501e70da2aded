package programs

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// FromCondaForge returns a directory with a program that Debian lacks, and installs the packages of
// conda-forge ("name=version") if it is missing. Without micromamba, the program must be in the PATH.
func FromCondaForge(ctx context.Context, program string, packages ...string) (string, error) {
	prefix := cacheDir(strings.ReplaceAll(packages[0], "=", "-"))
	dir := filepath.Join(prefix, "bin")
	if _, err := os.Stat(filepath.Join(dir, program)); err == nil {
		return dir, nil
	}
	if _, err := exec.LookPath("micromamba"); err != nil {
		path, err := exec.LookPath(program)
		if err != nil {
			return "", fmt.Errorf("find %s: install micromamba, or put the programs of %s into the PATH", program, strings.Join(packages, " and "))
		}
		return filepath.Dir(path), nil
	}
	args := append([]string{"create", "--yes", "--quiet", "--prefix", prefix, "--override-channels", "--channel", "conda-forge"}, packages...)
	if out, err := exec.CommandContext(ctx, "micromamba", args...).CombinedOutput(); err != nil {
		return "", fmt.Errorf("install %s: %w: %s", strings.Join(packages, " and "), err, out)
	}
	return dir, nil
}
