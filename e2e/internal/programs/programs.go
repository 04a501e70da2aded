// Package programs builds other projects' programs from their Go modules, for the tests that run them
// against Kilonova. They are kept in the lab's cache directory, and stay out of Kilonova's own go.mod.
package programs

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/kilonova/kilonova/e2e/internal/lab"
)

// Program is a package of a Go module, and the name of its executable.
type Program struct{ Module, Version, Package, File string }

// Path is where the program is kept. It has the directory to itself.
func (p Program) Path() string { return filepath.Join(cacheDir(p.File+"-"+p.Version), p.File) }

// Build builds the program unless it exists. It does so in the module's own directory, because
// "go install" refuses modules that replace others.
func (p Program) Build(ctx context.Context) error {
	if _, err := os.Stat(p.Path()); err == nil {
		return nil
	}
	source, err := Source(ctx, os.TempDir(), p.Module+"@"+p.Version)
	if err != nil {
		return err
	}
	return build(ctx, source, p.Package, filepath.Dir(p.Path()), p.File)
}

// BuildTools builds all tools that the go.mod in a directory names, unless they exist, and returns
// their directory. Tools of one go.mod compile their common dependencies only once.
func BuildTools(ctx context.Context, module string) (string, error) {
	text, err := os.ReadFile(filepath.Join(module, "go.mod"))
	if err != nil {
		return "", err
	}
	dir := cacheDir(fmt.Sprintf("tools-%.8x", sha256.Sum256(text)))
	if _, err := os.Stat(dir); err == nil {
		return dir, nil
	}
	return dir, build(ctx, module, "tool", dir, "")
}

// Source downloads a module and returns its directory. A module without a version gets the one that
// the go.mod in dir requires.
func Source(ctx context.Context, dir, module string) (string, error) {
	var problems bytes.Buffer
	cmd := exec.CommandContext(ctx, "go", "mod", "download", "-json", module)
	cmd.Dir, cmd.Stderr = dir, &problems
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("download %s: %w: %s%s", module, err, out, &problems)
	}
	var downloaded struct{ Dir string }
	if err := json.Unmarshal(out, &downloaded); err != nil {
		return "", fmt.Errorf("download %s: %w", module, err)
	}
	return downloaded.Dir, nil
}

func cacheDir(name string) string { return filepath.Join(lab.CacheDir(), "programs", name) }

// build leaves the directory dir complete or absent. Without a file name, each executable is named
// after its package.
func build(ctx context.Context, source, packages, dir, file string) error {
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return err
	}
	part, err := os.MkdirTemp(filepath.Dir(dir), "part-")
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "go", "build", "-trimpath", "-buildvcs=false", "-ldflags", "-s -w", "-o", part+"/"+file, packages)
	cmd.Dir, cmd.Env = source, append(os.Environ(), "CGO_ENABLED=0", "GOWORK=off")
	if out, err := cmd.CombinedOutput(); err != nil {
		return errors.Join(fmt.Errorf("build %s in %s: %w: %s", packages, source, err, out), os.RemoveAll(part))
	}
	return os.Rename(part, dir)
}
