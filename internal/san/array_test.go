package san

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// files writes pairs of a path below dir and its content.
func files(t *testing.T, dir string, pairs ...string) {
	t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		path := filepath.Join(dir, pairs[i])
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(pairs[i+1]+"\n"), 0o700)); err != nil {
			t.Fatal(err)
		}
	}
}

// program puts a shell script in the place of a program.
func program(t *testing.T, name, script string) {
	dir := t.TempDir()
	files(t, dir, name, "#!/bin/sh\n"+script)
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
}

// The kernel calls a path running or live in every state of ALUA and ANA.
func TestLUNs_KnowWhichPathsTakeWrites(t *testing.T) {
	for state, want := range map[string]struct{ up, active bool }{
		"": {true, true}, "active/optimized": {true, true}, "active/non-optimized": {true, true}, "lba-dependent": {true, true},
		"standby": {true, false}, "unavailable": {}, "offline": {}, "transitioning": {}, "unknown": {},
		"optimized": {true, true}, "non-optimized": {true, true}, "inaccessible": {true, false}, "persistent-loss": {}, "change": {},
	} {
		h := Host{Sys: t.TempDir()}
		files(t, h.Sys+"/block/sdb/device", "wwid", "naa.6001405aa", "state", "running", "access_state", state)
		files(t, h.Sys+"/block/nvme0n2", "wwid", "eui.0025", "device/nvme1/transport", "tcp", "device/nvme1/state", "live",
			"device/nvme1/nvme0c1n12/ana_state", "change", "device/nvme1/nvme0c1n2/ana_state", state)
		all := h.LUNs()
		if len(all) != 2 {
			t.Fatalf("the LUNs are %v", all)
		}
		for _, l := range all {
			if p := l.Paths[0]; p.Up != want.up || p.Active() != want.active || !want.active && p.State != state {
				t.Errorf("in the state %q, the path is %+v", state, p)
			}
		}
	}
}

func TestDevices_BeginWithAnActivePath(t *testing.T) {
	l := &LUN{Paths: []Path{{Device: "sdb", Up: true, State: "standby"}, {Device: "sdc"}, {Device: "sdd", Up: true}}}
	if got := l.Devices(); !slices.Equal(got, []string{"/dev/sdd", "/dev/sdb", "/dev/sdc"}) {
		t.Errorf("the devices are %v", got)
	}
}

// wipefs prints nothing and succeeds on what it cannot read.
func TestSignatures_NeedASuccessfulRead(t *testing.T) {
	dir := t.TempDir()
	files(t, dir, "blank", strings.Repeat("\x00", 8191), "failing", strings.Repeat("\x00", 8191), "sizeless", "")
	program(t, "wipefs", `case $5 in */failing) : >"$5" ;; esac`)
	if err := os.Truncate(dir+"/sizeless", 0); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"missing", "sizeless", "failing", "."} {
		if _, err := signatures(t.Context(), filepath.Join(dir, name)); !errors.Is(err, ErrUnreadable) {
			t.Errorf("%s gives %v", name, err)
		}
	}
	if found, err := signatures(t.Context(), dir+"/blank"); err != nil || len(found) > 0 {
		t.Errorf("a blank device has %v, %v", found, err)
	}
}

// Keys that cannot be read may be another system's, unless the array knows no reservations.
func TestKeys_TellAFailedReadFromNoSupport(t *testing.T) {
	r := Reservations{LUN: &LUN{Paths: []Path{{Device: "sdb", Up: true}}}}
	for status, unsupported := range map[string]bool{"9": true, "5": true, "2": false, "24": false, "33": false, "0": false} {
		program(t, "sg_persist", "exit "+status)
		if _, err := r.Keys(t.Context()); err == nil || errors.Is(err, ErrNoReservations) != unsupported {
			t.Errorf("the status %s gives %v", status, err)
		}
	}
}

func TestScan_AsksEveryKindOfAdapter(t *testing.T) {
	h := Host{Sys: t.TempDir()}
	for _, adapter := range []string{"iscsi_host/host1", "fc_host/host2", "sas_host/host3"} {
		scan := filepath.Join("scsi_host", filepath.Base(adapter), "scan")
		files(t, h.Sys+"/class", adapter+"/uevent", "", scan, "")
		if h.Scan(); h.attribute("class", scan) != "- - -" {
			t.Errorf("%s was not scanned", adapter)
		}
	}
}

// Only a LUN that would queue for ever gets a setting, and one that multipathd ignores is an error.
func TestLimitQueueing_EndsEndlessQueueing(t *testing.T) {
	for _, c := range []struct {
		before, after string
		written       bool
		problem       string
	}{
		{"3600a on", "3600a 12 chk", true, ""},
		{"3600a on", "3600a on", true, "has not taken"},
		{"3600a 30 chk", "", false, ""},
		{"3600a off", "", false, ""},
		{"3600b on", "", false, "does not watch"},
	} {
		h := Host{Etc: t.TempDir()}
		files(t, h.Etc, "now", c.before, "next", c.after)
		program(t, "multipathd", "cd "+h.Etc+`; if [ "$1" = reconfigure ]; then cp next now; else cat now; fi`)
		err := h.LimitQueueing(t.Context(), &LUN{WWID: "3600a"})
		if (err == nil) != (c.problem == "") || err != nil && !strings.Contains(err.Error(), c.problem) {
			t.Errorf("%+v: %v", c, err)
		}
		text := attribute(h.Etc, "multipath/conf.d/kilonova-3600a.conf")
		if strings.Contains(text, "wwid 3600a\n\t\tno_path_retry 12\n") != c.written {
			t.Errorf("%+v: the settings are %q", c, text)
		}
		if err := h.Forget("3600a"); err != nil || attribute(h.settingsOf("3600a"), "") != "" {
			t.Errorf("%+v: the settings stay: %v", c, err)
		}
	}
}

func TestLimitQueueing_NamesAnNVMeControllerThatNeverFails(t *testing.T) {
	for limit, endless := range map[string]bool{"off": true, "600": true, "30": false} {
		h := Host{Sys: t.TempDir()}
		files(t, h.Sys+"/class/nvme/nvme1", "ctrl_loss_tmo", "off", "fast_io_fail_tmo", limit)
		if err := h.LimitQueueing(t.Context(), &LUN{NVMe: true, Paths: []Path{{Device: "nvme1"}}}); (err != nil) != endless {
			t.Errorf("with the limit %s: %v", limit, err)
		}
	}
}

// The array wants CHAP for sessions, and breaks off a discovery that offers it, as LIO does by default.
// The secret reaches the records, but never the arguments of iscsiadm.
func TestLogin_DiscoversWithoutCHAPWhereTheArrayHasNone(t *testing.T) {
	h := Host{Etc: t.TempDir(), Lib: t.TempDir()}
	files(t, h.Lib, "iscsi/discovery", "")
	t.Chdir(filepath.Join(h.Lib, "iscsi"))
	program(t, "iscsiadm", `case "$*" in
		*right*) echo "the secret is among the arguments" >&2; exit 1 ;;
		*discoverydb*--op=update*) echo "$*" >discovery ;;
		*--discover*) ! grep -q CHAP discovery || exit 19 ;;
		*--op=update*) echo "$*" >session ;;
		*--login) grep -q 'CHAP.*=right$' session || exit 24 ;;
		esac`)
	if err := h.Login(t.Context(), "192.0.2.1:3260", "u", "right"); err != nil {
		t.Error(err)
	}
	if err := h.Login(t.Context(), "192.0.2.1:3260", "u", "wrong"); err == nil || !strings.Contains(err.Error(), "refuses the CHAP") {
		t.Errorf("a wrong secret gives %v", err)
	}
}
