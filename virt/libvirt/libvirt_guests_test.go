package libvirt

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"
)

// A host is booted whose guests were started elsewhere meanwhile. Whether libvirt-guests starts them here again, too, is what its script says unless the settings say otherwise.
func TestRevives_AsTheLastWordSays(t *testing.T) {
	const debian, upstream = "URIS=\"default\"\nON_BOOT=\"ignore\"\n    if [ \"x$ON_BOOT\" != xstart ]; then\n", "ON_BOOT=\"start\"\n"
	for _, c := range []struct {
		script, settings string
		want             bool
	}{
		{debian, "", false},
		{debian, "#ON_BOOT=start\n", false},
		{debian, "ON_BOOT=start", true},
		{debian, "ON_BOOT='start' # as it was\n", true},
		{debian, "ON_BOOT=start\nON_BOOT=ignore\n", false},
		{upstream, "", true},
		{upstream, "ON_BOOT=ignore\n", false},
		{"", "ON_BOOT=start\n", false},
	} {
		dir := t.TempDir()
		script, settings := filepath.Join(dir, "script"), filepath.Join(dir, "settings")
		for path, text := range map[string]string{script: c.script, settings: c.settings} {
			if text == "" {
				continue // it is not there
			}
			if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if got := revives(script, settings); got != c.want {
			t.Errorf("script %q, settings %q: %t", c.script, c.settings, got)
		}
	}
}

// libvirt's own script is found where upstream installs it, and so is the file that has to override it.
func TestRevivingSettings_KnowsUpstreamsPaths(t *testing.T) {
	root := t.TempDir()
	if err := os.CopyFS(root, fstest.MapFS{"usr/libexec/libvirt-guests.sh": {Data: []byte("ON_BOOT=\"start\"\n")}}); err != nil {
		t.Fatal(err)
	}
	if got := revivingSettings(root); got != "/etc/sysconfig/libvirt-guests" {
		t.Errorf("the settings are %q", got)
	}
}
