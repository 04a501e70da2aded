package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/internal/cephtest"
	"github.com/kilonova/kilonova/internal/testenv"
)

// eventuallyLists repeats a command until the names in its list are as wanted.
func (c *cli) eventuallyLists(want, line string) {
	c.t.Helper()
	for begin := time.Now(); c.names("%s", line) != want; time.Sleep(50 * time.Millisecond) {
		if time.Since(begin) > time.Minute {
			c.t.Fatalf("kilonova %s lists %q, want %q", line, c.names("%s", line), want)
		}
	}
}

// An operator adds a target, saves and restores a server and a volume, runs a schedule, loses the
// target's data, and finally removes the target and adopts it again.
func TestBackupCommands_FromATargetToARestoreAndAnAdoption(t *testing.T) {
	testenv.Slow(t)
	testenv.NeedPrograms(t, "qemu-img", "qemu-nbd")
	c, dir := startNode(t), t.TempDir()
	c.furnish()
	c.must("server create web --image debian --flavor small --network lan --wait")
	c.must("volume create data --size 1")
	c.fails("kilonova backup target add", "backup create --server web")
	c.fails("does not exist", "backup target add nas --dir %s/missing", dir)
	key := c.one("backup target add nas --dir %s", dir)["recovery_key"]
	if got := c.must("backup target recovery-key nas"); got != fmt.Sprintln(key) || strings.Contains(c.must("backup target show nas"), got) {
		t.Error("recovery-key does not print the key, or show does")
	}
	c.fails("--adopt", "backup target add twin --dir %s", dir)

	for kind, source := range map[string]string{"server": "web", "volume": "data"} {
		if b := c.one("backup create --%s %s --name of-%[2]s", kind, source); b["status"] != "available" || b["kind"] != kind {
			t.Errorf("the backup is %v", b)
		}
		restored := c.one("backup restore of-%s --name copy", source)[kind+"_id"]
		if name := c.one("%s show %s", kind, restored)["name"]; name != "copy" {
			t.Errorf("the restored %s is named %v", kind, name)
		}
		c.must("backup restore of-%s --replace", source)
	}
	c.must("backup verify of-web of-data")

	c.fails("--project", "backup schedule create nightly --tag prod")
	c.must("backup schedule create state --cluster --keep-last 1")
	if s := c.one("backup schedule set state --time-zone Asia/Tokyo --disable"); s["enabled"] != false || s["schedule"] != "daily" {
		t.Errorf("the schedule is %v", s)
	}
	c.must("backup schedule run state")
	c.must("backup schedule run state")
	newest, _, _ := strings.Cut(c.names("backup list --schedule state"), " ")
	c.eventuallyLists(newest, "backup list --kind cluster")
	c.must("backup target verify nas")
	c.must("backup target collect nas")
	c.must("backup delete of-web --purge") // An adoption would find a backup that is kept.
	c.eventuallyLists("", "backup list --server web")

	c.fails("force", "backup target remove nas")
	c.must("backup target remove nas --force")
	c.must("backup target add old --dir %s --adopt --recovery-key-file %s", dir, writeTemp(t, "key", fmt.Sprint("\ufeff", key, "\r\n")))
	c.eventuallyLists(newest+" of-data", "backup list")
	if events := c.must("events --action backup_target.read_recovery_key"); !strings.Contains(events, "nas") {
		t.Errorf("reading the key made no event: %s", events)
	}

	if err := os.RemoveAll(filepath.Join(dir, "chunks")); err != nil {
		t.Fatal(err)
	}
	c.fails("damaged", "backup verify %s", newest)
	c.fails("damaged", "backup target verify old")
}

// A second cluster restores from a target that the first keeps writing to. Later the first is lost with
// the target's marker file, and the second takes over.
func TestBackupCommands_ReadAnotherClustersTarget(t *testing.T) {
	testenv.Slow(t)
	testenv.NeedPrograms(t, "qemu-img", "qemu-nbd")
	owner, dir := startNode(t), t.TempDir()
	owner.must("volume create data --size 1")
	key := writeTemp(t, "key", fmt.Sprint(owner.one("backup target add nas --dir %s --verify-every off", dir)["recovery_key"]))
	first := owner.one("backup create --volume data --name first")

	reader := startNode(t)
	added := reader.one("backup target add theirs --dir %s --read-only --recovery-key-file %s", dir, key)
	if added["read_only"] != true || added["default"] != false || added["verify_days"] != 0.0 {
		t.Errorf("the target is %v", added)
	}
	reader.eventuallyLists("first", "backup list")
	id := first["id"]
	reader.must("backup restore %s --project admin --name copy", id)
	reader.must("backup target verify theirs")
	reader.fails("read-only", "backup delete %s", id)
	reader.fails("read-only", "backup target collect theirs")
	t.Setenv("KILONOVA_DATA_DIR", owner.dir)
	owner.must("backup create --volume data --name second")
	t.Setenv("KILONOVA_DATA_DIR", reader.dir)

	if err := os.Remove(filepath.Join(dir, "kilonova-backups.json")); err != nil {
		t.Fatal(err)
	}
	if set := reader.one("backup target set theirs --adopt --verify-every 90d"); set["read_only"] != false || set["verify_days"] != 90.0 {
		t.Errorf("after the adoption the target is %v", set)
	}
	reader.eventuallyLists("second first", "backup list")
	reader.must("backup create --volume copy")
	reader.must("backup target collect theirs --now")
	t.Setenv("KILONOVA_DATA_DIR", owner.dir)
	owner.fails("another cluster", "backup create --volume data")
}

// A wrong secret key is refused when the target is added and when it is changed, and the target keeps
// working with the right one.
func TestBackupCommands_WriteToRadosgw(t *testing.T) {
	ceph := cephtest.Local(t, 1)
	g, err := ceph.StartGateway(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	user, err := g.AddUser(t.Context(), "backups")
	if err == nil {
		err = g.CreateBucket(t.Context(), user, "bucket")
	}
	if err != nil {
		t.Fatal(err)
	}
	c, wrong := startNode(t), writeTemp(t, "wrong", "not the key")
	s3 := fmt.Sprintf("--s3 %s/bucket/site --access-key %s --secret-key-file", g.URL, user.AccessKey)
	c.fails("denies access", "backup target add offsite %s %s", s3, wrong)
	if shown := c.must("backup target add offsite %s %s -o json", s3, writeTemp(t, "secret", user.SecretKey)); strings.Contains(shown, user.SecretKey) {
		t.Error("the secret key is shown")
	}
	c.fails("denies access", "backup target set offsite --secret-key-file %s", wrong)
	if b := c.one("backup create --cluster --name state"); b["uploaded_bytes"] == 0.0 {
		t.Errorf("the backup is %v", b)
	}
	c.must("backup verify state")
}

// The node is unavailable for one poll, which does not end the wait. A refusal and the limit do.
func TestBackupWait_OutlastsAnElection(t *testing.T) {
	var notes bytes.Buffer
	cmd := &cobra.Command{}
	cmd.SetContext(t.Context())
	cmd.SetErr(&notes)
	polls := 0
	err := (&backupWait{}).until(cmd, "backup b", func(context.Context) (workState, error) {
		if polls++; polls == 1 {
			return workState{done: true}, &client.Error{Status: http.StatusServiceUnavailable}
		}
		return workState{text: "creating", percent: 40, done: polls == 3}, nil
	})
	if err != nil || notes.String() != "backup b: creating, 40 %\n" {
		t.Errorf("the wait ended with %v and said %q", err, &notes)
	}
	gone := &client.Error{Status: http.StatusNotFound}
	if err := (&backupWait{}).until(cmd, "b", func(context.Context) (workState, error) { return workState{}, gone }); !errors.Is(err, gone) {
		t.Errorf("a refusal gives %v", err)
	}
	err = (&backupWait{limit: time.Millisecond}).until(cmd, "b", func(context.Context) (workState, error) { return workState{}, nil })
	if err == nil || !strings.Contains(err.Error(), "has not finished") {
		t.Errorf("the limit gives %v", err)
	}
}
