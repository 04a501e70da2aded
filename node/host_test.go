package node

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The device that is fed must reset the host, and let itself be disarmed when the last protected guest
// is gone. Hardware is preferred, wherever it is in the list.
func TestFindWatchdog_ChoosesOneThatResetsAndDisarms(t *testing.T) {
	const (
		soft = " 1/identity=Software"
		ipmi = "dev/watchdog= sys/module/ipmi_watchdog/parameters/"
	)
	first, second := watchdogDevice{path: "/dev/watchdog", hardware: true}, watchdogDevice{path: "/dev/watchdog1"}
	for files, want := range map[string]watchdogDevice{
		"": {},
		"0/identity=iTCO_wdt 0/nowayout=0" + soft:                          first,
		"0/identity=iTCO_wdt 0/nowayout=1":                                 {},
		"0/identity=iamt_wdt" + soft:                                       second,
		"0/identity=other 0/options=0x8480" + soft:                         second,
		"0/identity=Software 1/identity=iTCO_wdt":                          {path: second.path, hardware: true},
		"0/identity=slow 0/min_timeout=60 1/identity=fast 1/min_timeout=2": {second.path, true, 2},
		ipmi + "action=reset" + soft:                                       first,
		ipmi + "action=none" + soft:                                        second,
		ipmi + "nowayout=Y" + soft:                                         second,
		"dev/watchdog=":                                                    {path: first.path},
	} {
		root := t.TempDir()
		for file := range strings.FieldsSeq(files) {
			name, text, _ := strings.Cut(file, "=")
			if name[1] == '/' {
				name = "sys/class/watchdog/watchdog" + name
			}
			path := filepath.Join(root, name)
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text+"\n"), 0o600)); err != nil {
				t.Fatal(err)
			}
		}
		if got := findWatchdog(root); got != want {
			t.Errorf("%q: the choice is %+v, want %+v", files, got, want)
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
