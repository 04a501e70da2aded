package disks

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/internal/testenv"
)

// A change replaces some text in one of the product's files. The text must occur once, unless it is a gate.
type change struct{ file, old, new string }

// plants turn off the proof before a copy is deleted (guarantee 30), and the fixes of knownBugs.
var plants = append(closeGates(
	"instance_dispute", "instance_evacuate", "instance_move", "instance_node_removal", "instance_recover", "instance_recycle_bin",
	"instance_released", "instance_scrub_apply", "instance_set_aside", "instance_storage_loss", "node_apply", "node_removal",
	"node_storage_alert", "volume_lost_copy", "volume_place_apply", "volume_schema", "volume_shelved",
), []change{
	{"cluster/instance_last_copy.go", "op.(attachingOp); ok {", "op.(attachingOp); ok && false {"},
	{"cluster/instance_last_copy.go", "if o.Force {", "if o.Force || true {"},
	{"cluster/instance_last_copy.go", "if vol.File.Copy.Serves() &&", "if false && vol.File.Copy.Serves() &&"},
	{"cluster/instance_last_copy.go", "ok && !in.givenUp() && !t.primaryFailed", "false && ok && !in.givenUp() && !t.primaryFailed"},
	{"node/last_copy.go", "checks := !isServer || in.Node", "checks := false && isServer && in.Node"},
	{"node/setaside/release.go", "if !survivorOf(view, f.name).exists {", "if true || !survivorOf(view, f.name).exists {"},
	{"node/setaside/release.go", "subject := ofServer(server, which).name", "if true { return nil }\nsubject := ofServer(server, which).name"},
	{"node/setaside/store.go", "pass(ctx, view)", "_, _ = pass, view"},
	{"node/shareddir/stamp.go", "if have == 0 {", "if false {"},
}...)

const fixesGate = "commandSet17"

// closeGates makes some files of cluster behave as they did in 0.4.0.
func closeGates(files ...string) (all []change) {
	for _, name := range files {
		all = append(all, change{"cluster/" + name + ".go", fixesGate, "1000"})
	}
	return all
}

// quietPlants damage copies that no step reads: a replica that has missed writes stays current, and a backup
// leaves out the second half of each disk.
var quietPlants = []change{
	{"node/mirror/worker.go", "err := c.sender.say(ctx, c.now, s, note)", "var err error\nif s == cluster.ReplicaCurrent { err = c.sender.say(ctx, c.now, s, note) }"},
	{"node/backups/capture.go", "Data: ranges(d.Data, d.Size)", "Data: ranges(d.Data, d.Size/2)"},
}

// latentPlants show only after a power cut, a collection or a loss. Copies and chunks are not synced, a collection
// deletes chunks that are in use, and the status counts on data that is not there.
var latentPlants = []change{
	{"virt/disk/writer.go", "	return f.disk.Sync()\n", "	return nil\n"},
	{"virt/disk/writer.go", "cmp.Or(f.disk.Sync(), f.checkSpace(0))", "f.checkSpace(0)"},
	{"virt/disk/disk.go", "errors.Join(f.Sync(), f.Close())", "f.Close()"},
	{"virt/volume/ownership.go", "durable.SyncDir(p.temp()), ", ""},
	{"internal/backup/store/dir.go", "errors.Join(f.Sync(), f.Close())", "f.Close()"},
	{"internal/backup/repository/collect.go", "c.used[e.chunk.fingerprint()] = true", "c.used[e.chunk.fingerprint()] = false"},
	{"httpapi/health/backups.go", "return saved || wasOwnDisk", "return true || saved || wasOwnDisk"},
	{"httpapi/health/disks.go", "case shared && !d.Copy.Wrong():", "case v != nil && !d.Copy.Wrong():"},
}

// A knownBug was in 0.4.0, and a review found it.
type knownBug struct {
	script string // in testdata/scripts
	shows  string // matches the steps of a shrunk failure, followed by its violation
}

var knownBugs = []knownBug{
	{"detach-after-a-dead-pool", `(kill|rewind)-pool.*(volume detach|server delete|server shelve|bin erase).*on no device`},
	{"attach-after-a-replaced-pool", `volume detach.*(kill|rewind)-pool.*(on no device|cannot be read|older data|no guest reads)`},
	{"move-after-a-dispute", `flip-byte.*scrub.*on no device`},
	{"start-without-the-pool", `ha=true.*kill-pool.*the server \S+ is (stopped|error|active \w)`},
	{"recycle-bin-on-a-removed-host", `recycle-bin 24h.*server delete.*the server \S+ is error`},
	{"recover-from-a-silent-host", `server recover.*runs twice`},
}

func (b knownBug) explains(r result) bool {
	return r.Broken != nil && regexp.MustCompile("(?s)"+b.shows).MatchString(strings.Join(r.Script, "\n")+"\n"+r.Broken.Error())
}

// plant returns the changed files by their paths.
func plant(t *testing.T, changes []change) map[string]string {
	t.Helper()
	files := map[string]string{}
	for _, p := range changes {
		path, _ := filepath.Abs(filepath.Join("../../..", p.file))
		if files[path] == "" {
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			files[path] = string(text)
		}
		if n := strings.Count(files[path], p.old); n == 0 || n > 1 && p.old != fixesGate {
			t.Fatalf("%s no longer has %q exactly once: update plants", p.file, p.old)
		}
		files[path] = strings.ReplaceAll(files[path], p.old, p.new)
	}
	return files
}

func TestPlants_StillApply(t *testing.T) { plant(t, slices.Concat(plants, quietPlants, latentPlants)) }

func plantedRunner(t *testing.T, changes []change) runner {
	testenv.OnlyLong(t)
	testenv.NeedRoot(t)
	if *workerPath != "" {
		return runner{program: *workerPath}
	}
	overlay := struct{ Replace map[string]string }{map[string]string{}}
	for path, text := range plant(t, changes) {
		overlay.Replace[path] = filepath.Join(t.TempDir(), filepath.Base(path))
		if err := os.WriteFile(overlay.Replace[path], []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	text, _ := json.Marshal(overlay)
	path := filepath.Join(t.TempDir(), "overlay.json")
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	program, err := build("planted", "-overlay="+path)
	if err != nil {
		t.Fatal(err)
	}
	return runner{program: program}
}

// With the fixes turned off, the script of each known bug fails.
func TestPlanted_ScriptsFail(t *testing.T) {
	r := plantedRunner(t, plants)
	for _, bug := range knownBugs {
		text, err := os.ReadFile("testdata/scripts/" + bug.script + ".txt")
		if err != nil {
			t.Fatal(err)
		}
		if res := r.run(job{Script: parseScript(string(text))}); !bug.explains(res) {
			t.Errorf("%s: got %v", bug.script, res.Broken)
		}
	}
}

// The checks that read replicas and backups find damage that no guest reads.
func TestPlanted_DirectChecksFindQuietDamage(t *testing.T) {
	const create = "kilonova server create x1 --image os --flavor small --network none --host n1 --wait --property kilonova:replicas="
	r := plantedRunner(t, quietPlants)
	for want, script := range map[check][]string{
		checkReplica: {create + "2", "sleep 10s", "fault isolate n4", "sleep 25s"},
		checkBackup:  {create + "1", "sleep 25s", "kilonova backup create --server x1 --name x2"},
	} {
		if res := r.run(job{Script: script}); res.Broken == nil || res.Broken.Check != want {
			t.Errorf("got %v, want %q", res.Broken, want)
		}
	}
}

// Power cuts, collections and the steps that read the status each find their bug.
func TestPlanted_FaultsRevealLatentDamage(t *testing.T) {
	const (
		create = "kilonova server create x1 --image os --flavor small --network none --host n2 --wait --property kilonova:replicas=1\nsleep 8s\n"
		backUp = "kilonova backup create --server x1 --name x3 !\n"
		attach = "kilonova volume create x2 --size 1 --pool fast --property kilonova:replicas=1 --wait\nkilonova volume attach x2 x1 --wait\nsleep 5s\n"
		detach = "kilonova volume detach x2 x1 --wait\n"
		again  = "kilonova volume attach x2 x1 --wait\n"
	)
	r := plantedRunner(t, latentPlants)
	for script, want := range map[string]check{
		attach + detach + "openstack volume create x4 --source x2\nsleep 3s\nfault blackout": checkOlder,
		backUp + "fault blackout":                                        checkBackup,
		backUp + "kilonova backup target collect vault --now":            checkBackup,
		attach + detach + backUp + again + "status audit":                checkStatus,
		attach + detach + backUp + again + "status and lose the cluster": checkStatus,
		attach + "status and lose host n2":                               checkStatus,
	} {
		res := r.run(job{Script: parseScript(create + script)})
		if t.Log(res.Broken); res.Broken == nil || res.Broken.Check != want {
			t.Errorf("got %v, want %q from:\n%s", res.Broken, want, script)
		}
	}
}

// With the fixes turned off, random seeds find each known bug.
func TestPlanted_SeedsFindTheKnownBugs(t *testing.T) {
	const maxRuns = 1000
	r, left, began := plantedRunner(t, plants), slices.Clone(knownBugs), time.Now()
	var shrinking time.Duration
	r.runSeeds(*firstSeed, func(started int) bool { return len(left) > 0 && started < maxRuns }, func(res result) {
		if !slices.ContainsFunc(left, func(b knownBug) bool { return b.explains(res) }) {
			return
		}
		found, paused := time.Since(began)-shrinking, time.Now()
		short, again := r.shrink(res)
		shrinking += time.Since(paused)
		if i := slices.IndexFunc(left, func(b knownBug) bool { return b.explains(short) }); again && i >= 0 {
			t.Logf("found %s after %v:\n%s", left[i].script, found.Round(time.Second), formatScript(short))
			left = slices.Delete(left, i, i+1)
		}
	})
	for _, bug := range left {
		t.Errorf("%d runs have not found %s", maxRuns, bug.script)
	}
}
