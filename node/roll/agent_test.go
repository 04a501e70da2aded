package roll

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/hostsystem"
	"github.com/kilonova/kilonova/internal/hostsystem/hostsystemtest"
	"github.com/kilonova/kilonova/node/failpoint"
)

// The daemon stops between recording an attempt and starting its hook. The next one must run the
// hook, and only once, however often it looks before the shell has begun.
func TestFollow_RunsAHookThatWasRecordedButNotStarted(t *testing.T) {
	a := &Agent{Hooks: t.TempDir(), Dir: filepath.Join(t.TempDir(), "roll"), Boot: "first", Simulated: true,
		System: &hostsystem.Host{Unmanaged: true}, Log: slog.New(slog.DiscardHandler)}
	hook, r := filepath.Join(a.Hooks, "upgrade"), &cluster.NodeRoll{RollOptions: cluster.RollOptions{ID: "r"}}
	script := []byte("#!/bin/sh\necho ran >>\"$0.runs\"\n")
	if err := errors.Join(os.Chmod(a.Hooks, 0o700), os.WriteFile(hook, script, 0o700), failpoint.Set(pointRecorded+"=1*error")); err != nil {
		t.Fatal(err)
	}
	defer failpoint.Set("")
	done, err := a.follow(t.Context(), r)
	if !errors.Is(err, failpoint.ErrHit) {
		t.Fatalf("the first start was not interrupted: %v", err)
	}
	for began := time.Now(); !done; time.Sleep(time.Millisecond) {
		if done, err = a.follow(t.Context(), r); err != nil || time.Since(began) > time.Minute {
			t.Fatalf("the hook has not succeeded: %v", err)
		}
	}
	if runs, err := os.ReadFile(hook + ".runs"); string(runs) != "ran\n" {
		t.Errorf("the hook wrote %q: %v", runs, err)
	}
}

// The host has version 1.0, and a hook of its own that succeeds without installing anything.
func TestFollow_FailsUnlessThePackageIsInstalled(t *testing.T) {
	a := &Agent{Hooks: t.TempDir(), Dir: filepath.Join(t.TempDir(), "roll"), Boot: "first",
		System: &hostsystem.Host{Root: t.TempDir()}, Log: slog.New(slog.DiscardHandler)}
	hostsystemtest.Run(t, a.System.Root, "create")
	if err := errors.Join(os.Chmod(a.Hooks, 0o700), os.WriteFile(filepath.Join(a.Hooks, "upgrade"), []byte("#!/bin/sh\n"), 0o700)); err != nil {
		t.Fatal(err)
	}
	for version, installed := range map[string]bool{"1.0": true, "1.1": false} {
		var done bool
		var err error
		r := &cluster.NodeRoll{RollOptions: cluster.RollOptions{ID: version, Package: version}}
		for began := time.Now(); !done && err == nil && time.Since(began) < time.Minute; time.Sleep(10 * time.Millisecond) {
			done, err = a.follow(t.Context(), r)
		}
		if done != installed || !done && (err == nil || !strings.Contains(err.Error(), "has not installed version 1.1")) {
			t.Errorf("version %s: done is %t, with the error %v", version, done, err)
		}
	}
}
