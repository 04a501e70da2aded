package node

import (
	"os"
	"path/filepath"
	"testing"
)

// A watchdog in hardware is used when it can be disarmed: any other would restart the host, with all its guests, when the last guarded one is deleted.
func TestHasWatchdog_OnlyWhereItCanBeDisarmed(t *testing.T) {
	for name, tc := range map[string]struct {
		identity, nowayout string
		want               bool
	}{
		"hardware":                     {"i6300ESB timer\n", "0\n", true},
		"hardware of an older kernel":  {"i6300ESB timer\n", "", true},
		"hardware that stays armed":    {"i6300ESB timer\n", "1\n", false},
		"the kernel's own":             {"Software Watchdog\n", "0\n", false},
		"nothing that says what it is": {"", "", false},
	} {
		dir := t.TempDir()
		one := filepath.Join(dir, "watchdog0")
		if err := os.Mkdir(one, 0o755); err != nil {
			t.Fatal(err)
		}
		for file, text := range map[string]string{"identity": tc.identity, "nowayout": tc.nowayout} {
			if text == "" {
				continue
			}
			if err := os.WriteFile(filepath.Join(one, file), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if got := hasWatchdog(dir); got != tc.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}

// The record of the last boot is missing at the first start. One that cannot be read is no sign of a reboot.
func TestLastIncarnation_FailsForAnUnreadableFile(t *testing.T) {
	d := &dataDir{path: t.TempDir()}
	if last, err := d.lastIncarnation(); last != "" || err != nil {
		t.Errorf("the first start gives %q and %v", last, err)
	}
	if err := os.Mkdir(d.file(incarnationFile), 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := d.lastIncarnation(); err == nil {
		t.Error("an unreadable file counts as a missing one")
	}
}

// A watchdog is not armed unless it is known that it can be disarmed.
func TestDisarms_IsFalseIfThatCannotBeRead(t *testing.T) {
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "nowayout"), 0o700); err != nil || disarms(dir) {
		t.Errorf("the watchdog can be disarmed, or the test has failed: %v", err)
	}
}
