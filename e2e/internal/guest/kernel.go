package guest

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// busyboxPath is the static busybox of Debian's busybox-static.
const busyboxPath = "/bin/busybox"

// wantedModules are those that the small guest has, where its kernel has them apart, and loads for the hardware that it finds: buses, disks,
// NICs, config drives, and the power button. A guest that needs VLANs loads their module itself.
var wantedModules = []string{
	"virtio_pci", "virtio_blk", "virtio_scsi", "virtio_net", "ext4", "isofs", "ata_piix", "ahci", "sd_mod", "sr_mod", "e1000",
	"button", "evdev", "virtio-rng", "virtio_balloon", "virtio_console", "virtio_mem", "8021q", "pvpanic-mmio",
	"xen-blkfront", "xen-netfront",
}

// kernel is one of Debian's as its package lays it out, installed on this machine or only unpacked.
type kernel struct {
	release string   // such as 6.1.0-56-cloud-amd64
	image   string   // the bootable file
	modules string   // the directory of its modules
	load    []string // those that the guest gets, each after what it needs, as paths below modules

	// What depmod says of them, with files in place of paths and names.
	dep, alias []byte
}

// ErrNoKernel says that no kernel on this machine has what was asked for.
var ErrNoKernel = errors.New("no kernel here will do (make deps unpacks Debian's for clouds)")

// kernelRoots are where a kernel may be: on this machine, and where scripts/deps unpacks one.
func kernelRoots(cacheDir string) []string { return []string{"/", filepath.Join(cacheDir, "kernel")} }

// findKernel returns the newest cloud kernel below some root directories.
func findKernel(roots ...string) (kernel, error) {
	return newestKernel(roots, "*-cloud-amd64", nil, wantedModules)
}

// newestKernel returns the newest kernel below the root directories whose release is of that pattern and that has all modules that are needed, apart. Of what is
// wanted it has what there is.
func newestKernel(roots []string, releases string, needed, wanted []string) (kernel, error) {
	var images []string
	for _, root := range roots {
		found, err := filepath.Glob(filepath.Join(root, "boot/vmlinuz-"+releases))
		if err != nil {
			return kernel{}, fmt.Errorf("find kernel: %w", err)
		}
		images = append(images, found...)
	}
	var best kernel
	for _, image := range images {
		release := strings.TrimPrefix(filepath.Base(image), "vmlinuz-")
		dir := filepath.Join(filepath.Dir(filepath.Dir(image)), "lib/modules", release)
		dep, err := os.ReadFile(filepath.Join(dir, "modules.dep"))
		if err != nil || best.release != "" && compareReleases(release, best.release) < 0 {
			continue
		}
		load := loadOrder(dep, slices.Concat(needed, wanted))
		if !slices.ContainsFunc(needed, func(m string) bool { return !hasModule(load, m) }) {
			best = kernel{release: release, image: image, modules: dir, load: load, dep: dep}
		}
	}
	if best.release == "" {
		return kernel{}, ErrNoKernel
	}
	alias, err := os.ReadFile(filepath.Join(best.modules, "modules.alias"))
	if err != nil {
		return kernel{}, fmt.Errorf("find kernel: %w", err)
	}
	best.dep, best.alias = indexOf(best.load, best.dep, alias)
	return best, nil
}

func hasModule(files []string, name string) bool {
	return slices.ContainsFunc(files, func(f string) bool { return moduleName(f) == moduleName(name) })
}

// indexOf keeps of a modules.dep and a modules.alias what is said of some modules.
func indexOf(modules []string, dep, alias []byte) (deps, aliases []byte) {
	files := map[string]string{} // by module name
	for _, m := range modules {
		files[moduleName(m)] = guestFile(m)
	}
	for line := range strings.Lines(string(dep)) {
		module, needs, _ := strings.Cut(line, ":")
		if !slices.Contains(modules, module) {
			continue
		}
		deps = append(deps, files[moduleName(module)]+":"...)
		for _, n := range strings.Fields(needs) {
			deps = append(deps, " "+guestFile(n)...)
		}
		deps = append(deps, '\n')
	}
	for line := range strings.Lines(string(alias)) {
		if f := strings.Fields(line); len(f) == 3 && f[0] == "alias" && files[moduleName(f[2])] != "" {
			aliases = fmt.Appendf(aliases, "alias %s %s\n", f[1], files[moduleName(f[2])])
		}
	}
	return deps, aliases
}

// compareReleases orders releases by their numbers, so that 6.1.0-9 comes before 6.1.0-56.
func compareReleases(a, b string) int {
	return slices.Compare(numbers(a), numbers(b))
}

func numbers(s string) []int {
	var all []int
	in := false
	for _, r := range s {
		digit := r >= '0' && r <= '9'
		if digit && !in {
			all = append(all, 0)
		}
		if digit {
			all[len(all)-1] = all[len(all)-1]*10 + int(r-'0')
		}
		in = digit
	}
	return all
}

// loadOrder reads a modules.dep and returns the files of the wanted modules and of what they depend on, each
// after its own dependencies. Modules that are not there are built in or of no use to this kernel.
func loadOrder(dep []byte, wanted []string) []string {
	files := map[string]string{}   // by module name
	needs := map[string][]string{} // by file
	lines := bufio.NewScanner(bytes.NewReader(dep))
	lines.Buffer(nil, len(dep)+1)
	for lines.Scan() {
		file, list, ok := strings.Cut(lines.Text(), ":")
		if !ok {
			continue
		}
		files[moduleName(file)] = file
		needs[file] = strings.Fields(list)
	}
	var order []string
	seen := map[string]bool{}
	var add func(string)
	add = func(file string) {
		if seen[file] {
			return
		}
		seen[file] = true
		// depmod lists dependencies so that the last one must be loaded first.
		for _, n := range slices.Backward(needs[file]) {
			add(n)
		}
		order = append(order, file)
	}
	for _, w := range wanted {
		if file, ok := files[moduleName(w)]; ok {
			add(file)
		}
	}
	return order
}

// moduleName returns a module's name from its file: the kernel takes - and _ for the same.
func moduleName(file string) string {
	name, _, _ := strings.Cut(filepath.Base(file), ".ko")
	return strings.ReplaceAll(name, "-", "_")
}

// packedModule ends the names of modules that are compressed, as Debian 13 has them. The guest gets them unpacked, since an emulated machine does that slowly.
const packedModule = ".xz"

// guestFile is the name that a module's file has in the guest.
func guestFile(module string) string { return strings.TrimSuffix(filepath.Base(module), packedModule) }

// inputs returns what the ramdisk is made of, for the name of the cached result.
func (k kernel) inputs() ([][]byte, error) {
	all := [][]byte{k.dep, k.alias}
	heart, err := heartSources()
	if err != nil {
		return nil, err
	}
	for _, s := range heart {
		all = append(all, s.text)
	}
	for _, path := range []string{busyboxPath, k.image} {
		info, err := os.Stat(path)
		if err != nil {
			return nil, fmt.Errorf("find input: %w (make deps installs it)", err)
		}
		all = append(all, fmt.Appendf(nil, "%s %d %s", path, info.Size(), info.ModTime().UTC()))
	}
	return all, nil
}
