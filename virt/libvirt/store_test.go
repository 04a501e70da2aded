package libvirt

import (
	"errors"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
)

// helperProfile is AppArmor's profile of the program that libvirt has find out which files a guest needs, as Debian installs it.
const helperProfile = "/etc/apparmor.d/usr.lib.libvirt.virt-aa-helper"

// Where AppArmor is on, a guest may open its disk's base image only if libvirt's helper could read the disk, which it may by the disk's name alone.
func TestDisks_AreNamedSoThatLibvirtsHelperMayReadThem(t *testing.T) {
	readable := readRules(t)
	guests := everyHardware()
	rescued := testGuest()
	rescued.Rescue = &rescued.Root
	guests["rescued"] = rescued
	at := place{dir: "/var/lib/kilonova/instances/" + string(rescued.Stamp.Instance)}
	overlays := 0
	for name, g := range guests {
		h, err := readProperties(g)
		if err != nil {
			t.Fatal(err)
		}
		for _, l := range layDisks(g, h, at) {
			if l.format != "qcow2" {
				continue
			}
			overlays++
			if !readable.MatchString(l.path) {
				t.Errorf("%s: the helper may not read %s", name, l.path)
			}
		}
	}
	if overlays <= len(guests) {
		t.Errorf("%d overlays of %d guests: none is a rescue disk", overlays, len(guests))
	}
}

// readRules turns the rules of the helper's profile that let it read files anywhere into one expression.
func readRules(t *testing.T) *regexp.Regexp {
	t.Helper()
	text, err := os.ReadFile(helperProfile)
	if errors.Is(err, fs.ErrNotExist) {
		testenv.Missing(t, "this machine has no libvirt with AppArmor: its rules are what the names are held against")
	}
	if err != nil {
		t.Fatal(err)
	}
	var rules []string
	for line := range strings.Lines(string(text)) {
		if path, ok := strings.CutSuffix(strings.TrimSpace(line), " r,"); ok && strings.HasPrefix(path, "/**") {
			rules = append(rules, strings.NewReplacer(".", `\.`, "**", ".*", "*", "[^/]*", "{", "(", "}", ")", ",", "|").Replace(path))
		}
	}
	if len(rules) == 0 {
		t.Fatalf("%s lets the helper read no files by name", helperProfile)
	}
	return regexp.MustCompile("^(" + strings.Join(rules, "|") + ")$")
}
