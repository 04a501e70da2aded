package libvirt

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// What libvirt-guests does at boot stands in its script, and in a file that it reads after that. Debian's script says "ignore", libvirt's own "start", which starts all guests
// that ran when the host was shut down: also those that run elsewhere by now.
var guestsFiles = []struct{ script, settings string }{
	{"/usr/lib/libvirt/libvirt-guests.sh", "/etc/default/libvirt-guests"},
	{"/usr/libexec/libvirt-guests.sh", "/etc/sysconfig/libvirt-guests"},
}

// CheckGuestsAtBoot returns an error if libvirt-guests starts guests when this host boots.
func CheckGuestsAtBoot() error {
	if settings := revivingSettings("/"); settings != "" {
		return fmt.Errorf("libvirt-guests starts guests at boot, which may have failed over and would run twice: set ON_BOOT=ignore in %s", settings)
	}
	return nil
}

// revivingSettings returns the settings file that has to keep libvirt-guests from starting guests, or "".
func revivingSettings(root string) string {
	for _, f := range guestsFiles {
		if revives(filepath.Join(root, f.script), filepath.Join(root, f.settings)) {
			return f.settings
		}
	}
	return ""
}

// revives tells whether libvirt-guests starts guests at boot, by its script and its settings. Without a script there is no libvirt-guests.
func revives(script, settings string) bool {
	text, err := os.ReadFile(script)
	if err != nil {
		return false
	}
	chosen, _ := os.ReadFile(settings) // there need not be any
	action := ""
	for line := range strings.Lines(string(text) + "\n" + string(chosen)) {
		if value, ok := strings.CutPrefix(strings.TrimPrefix(strings.TrimSpace(line), "export "), "ON_BOOT="); ok {
			value, _, _ = strings.Cut(value, "#")
			action = strings.Trim(strings.TrimSpace(value), `"';`)
		}
	}
	return action == "start"
}
