// Package packaging_test checks the Debian package, built around a program that only prints a completion.
package packaging_test

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
)

func TestBuildDeb_HoldsWhatANodeNeeds(t *testing.T) {
	testenv.NeedPrograms(t, "dpkg-deb")
	dir := t.TempDir()
	program := build(t, "testdata/program")
	deb := filepath.Join(dir, "kilonova.deb")
	run(t, "./build-deb", program, deb, "v0.2.0-3-gabcdef")

	files := run(t, "dpkg-deb", "--contents", deb)
	for _, want := range []string{
		"-rwxr-xr-x root/root", "./usr/bin/kilonova\n", "./lib/systemd/system/kilonova.service\n", "./lib/systemd/system/kilonova-guests.service\n",
		"./lib/systemd/system/kilonova-softdog.service\n", "./etc/kilonova/\n",
		"./etc/default/kilonova\n", "./usr/share/man/man8/kilonova.8.gz\n", "./usr/share/man/man8/kilonova-ceph.8.gz\n",
		"./usr/share/man/man5/kilonova-config.5.gz\n",
		"./usr/share/kilonova/monitoring/alerts.yml\n", "./usr/share/kilonova/monitoring/dashboard.json\n",
	} {
		if !strings.Contains(files, want) {
			t.Errorf("the package lacks %q:\n%s", want, files)
		}
	}
	if strings.Contains(files, "/var/lib/kilonova") {
		t.Error("the package owns the data directory: removing it would remove disks")
	}
	if v := run(t, "dpkg-deb", "--field", deb, "Version"); v != "0.2.0+3.gabcdef\n" {
		t.Errorf("version is %q", v)
	}
	depends := run(t, "dpkg-deb", "--field", deb, "Depends")
	for _, want := range []string{"qemu-system-x86", "qemu-utils", "libvirt-daemon-system", "ovmf", "swtpm,", "swtpm-tools", "nftables"} {
		if !strings.Contains(depends, want) {
			t.Errorf("the package does not depend on %s", want)
		}
	}
	run(t, "dpkg-deb", "--extract", deb, filepath.Join(dir, "tree"))
	for shell, path := range map[string]string{
		"bash": "bash-completion/completions/kilonova", "zsh": "zsh/vendor-completions/_kilonova", "fish": "fish/vendor_completions.d/kilonova.fish",
	} {
		if script := read(t, filepath.Join(dir, "tree/usr/share", path)); !strings.Contains(script, "completion "+shell) {
			t.Errorf("the completion for %s is %q", shell, script)
		}
	}
	docs := filepath.Join(dir, "tree/usr/share/doc/kilonova")
	t.Run("docs", func(t *testing.T) { checkDocs(t, docs) })
	t.Run("notices", func(t *testing.T) { checkNotices(t, read(t, filepath.Join(docs, "copyright"))) })
}

// checkDocs checks that every page of the manual is installed at the same relative path.
func checkDocs(t *testing.T, installed string) {
	pages := []string{"README.md", "docs/reference/settings.md"}
	err := fs.WalkDir(os.DirFS(".."), "docs", func(name string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			pages = append(pages, name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, page := range pages {
		if read(t, filepath.Join(installed, page)) != read(t, filepath.Join("..", page)) {
			t.Errorf("the installed %s differs from the repository's", page)
		}
	}
}

// checkNotices checks the notices of testdata/program.
func checkNotices(t *testing.T, notices string) {
	sections := map[string]string{}
	for _, section := range strings.Split(notices, "\n======== ")[1:] {
		name, _, _ := strings.Cut(section, " ")
		sections[name] = section
	}
	for name, wants := range map[string][]string{
		"Go":                                 {"The Go Authors", "-------- PATENTS"},
		"go.yaml.in/yaml/v3":                 {"-------- LICENSE", "-------- NOTICE", "Apache License"},
		"github.com/digitalocean/go-libvirt": {"-------- LICENSE.md", "-------- internal/go-xdr/LICENSE"},
		"github.com/hashicorp/memberlist":    {"https://proxy.golang.org/github.com/hashicorp/memberlist/@v/v"},
		"github.com/miekg/dns":               {"-------- LICENSE"}, // an indirect dependency
	} {
		for _, want := range wants {
			if !strings.Contains(sections[name], want) {
				t.Errorf("the notices of %s lack %q", name, want)
			}
		}
	}
	if _, ok := sections["github.com/spf13/cobra"]; ok {
		t.Error("the notices name a module that is in go.mod but not in the binary")
	}
}

// A binary must not be shipped if we cannot meet the terms of a module in it.
func TestNotices_FailWithoutALicenceOrAPublishedSource(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) {
		t.Helper()
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	write("go.mod", "module example.org/program\nrequire example.org/lib v1.0.0\nreplace example.org/lib => "+dir+"/lib\n")
	write("main.go", "package main\nimport _ \"example.org/lib\"\nfunc main() {}\n")
	write("lib/go.mod", "module example.org/lib\n")
	write("lib/lib.go", "package lib\n")
	write("lib/NOTICE", "A notice is not a licence.")
	program := build(t, dir)
	fails := func(want string) {
		t.Helper()
		out, err := exec.Command("./notices", program).CombinedOutput()
		if err == nil || !strings.Contains(string(out), want) {
			t.Errorf("got %v, want an error with %q:\n%s", err, want, out)
		}
	}
	fails("lib has no licence file")
	write("lib/LICENSE", "Mozilla Public License, version 2.0")
	fails("its source must be published")
	write("lib/LICENSE", "Do as you like.")
	if out := run(t, "./notices", program); !strings.Contains(out, "Do as you like.") {
		t.Errorf("the notices lack the licence:\n%s", out)
	}
}

// build compiles the program in dir and returns the path of the binary.
func build(t *testing.T, dir string) string {
	t.Helper()
	// Reading the scripts makes Go run the test again when they change.
	read(t, "build-deb")
	read(t, "notices")
	t.Setenv("CGO_ENABLED", "0")
	program := filepath.Join(t.TempDir(), "kilonova")
	run(t, "go", "build", "-C", dir, "-trimpath", "-buildvcs=false", "-ldflags=-s -w", "-o", program, ".")
	return program
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// A package that is removed and installed again leaves a host whose node starts at boot, as before; one that was disabled stays so. To postinst
// that looks like an upgrade.
func TestScripts_AReinstalledNodeIsEnabledAsBefore(t *testing.T) {
	root, tools := t.TempDir(), t.TempDir()
	link := filepath.Join(root, "etc/systemd/system/multi-user.target.wants/kilonova.service")
	for _, dir := range []string{filepath.Dir(link), filepath.Join(root, "run/systemd/system")} {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	systemctl := "#!/bin/sh\ncase \"$1\" in enable) touch " + link + " ;; disable) rm -f " + link + " ;; esac\n"
	if err := os.WriteFile(filepath.Join(tools, "systemctl"), []byte(systemctl), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("DPKG_ROOT", root)
	t.Setenv("PATH", tools+":"+os.Getenv("PATH"))
	enabled := func(when string, want bool) {
		t.Helper()
		if _, err := os.Stat(link); (err == nil) != want {
			t.Errorf("%s the service is enabled: %v", when, err == nil)
		}
	}
	reinstall := func() {
		script(t, "deb/prerm", "remove")
		script(t, "deb/postrm", "remove")
		script(t, "deb/postinst", "configure", "1.0")
	}
	script(t, "deb/postinst", "configure", "")
	enabled("once installed", true)
	reinstall()
	enabled("after a removal and another installation", true)
	run(t, "systemctl", "disable", "kilonova.service")
	reinstall()
	enabled("disabled by hand and installed again", false)
	run(t, "systemctl", "enable", "kilonova.service")
	script(t, "deb/postrm", "purge")
	enabled("once purged", false)
}

// A newer commit and a later release sort after what they follow, as apt must see it.
func TestVersion_SortsAsReleasesDo(t *testing.T) {
	testenv.NeedPrograms(t, "dpkg")
	order := []string{"0.0.0-9-gfff", "0.0.0-10-gabc", "v0.1.0", "v0.1.0-2-gabc", "v0.1.0-10-gabc", "v0.1.1",
		"0.3.0-dev.9", "0.3.0-dev.9+dirty", "0.3.0-dev.10", "0.3.0", "0.3.1-dev.11", "v1.0.0"}
	last := ""
	for _, git := range order {
		v := strings.TrimSpace(run(t, "./version", git))
		if last != "" {
			run(t, "dpkg", "--compare-versions", last, "lt", v)
		}
		last = v
	}
}

// Guests belong to libvirt: neither a restart of the daemon nor a crash may take them along.
func TestUnit_LeavesGuestsAlone(t *testing.T) {
	unit, err := os.ReadFile("kilonova.service")
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"Type=notify\n", "KillMode=process\n", "Restart=always\n", "LimitNOFILE=", "After=network-online.target libvirtd.service"} {
		if !strings.Contains(string(unit), want) {
			t.Errorf("the unit lacks %q", want)
		}
	}
}

// Networks and routers are namespaces that live by their mounts in /run/netns. With a mount or
// network namespace of the service's own, they would end at each restart of the daemon.
func TestUnit_SharesTheNamespacesOfTheHost(t *testing.T) {
	// systemd.exec(5) lists the settings that give a service such a namespace.
	isolating := regexp.MustCompile(`(?m)^\s*(Private\w+|Protect\w+|ProcSubset|Mount\w+|\w+Paths|Root(Directory|Image)|` +
		`TemporaryFileSystem|Extension\w+|NetworkNamespacePath|LogNamespace|DynamicUser|RestrictNamespaces)\s*=`)
	for _, setting := range isolating.FindAllString(read(t, "kilonova.service"), -1) {
		t.Errorf("the unit has %s, which keeps the daemon from sharing namespaces with the host", setting)
	}
}

// script runs a maintainer script. It is read here, so that Go does not take the result from its cache when the script is another one.
func script(t *testing.T, path string, args ...string) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	run(t, "sh", append([]string{"-c", string(text), path}, args...)...)
}

func run(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %v: %v: %s", name, args, err, out)
	}
	return string(out)
}

// A site without internet access needs the programs for a SAN in the image, and each host its own names there.
func TestInstaller_PreparesHostsForASAN(t *testing.T) {
	for file, wants := range map[string][]string{
		"installer/build": {" multipath-tools", " open-iscsi", " sg3-utils", " nvme-cli", "\tlvm2 "},
		"installer/files/usr/lib/kilonova-installer/write-disk": {
			"$target/etc/iscsi/initiatorname.iscsi", "$target/etc/nvme/hostnqn", "$target/etc/nvme/hostid",
		},
	} {
		text, err := os.ReadFile(file)
		for _, want := range wants {
			if !strings.Contains(string(text), want) {
				t.Errorf("%s lacks %q: %v", file, want, err)
			}
		}
	}
}
