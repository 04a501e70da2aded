package ansible

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/internal/testenv"
)

const (
	// unpackEnv allows to unpack Ansible where it is missing, which takes a Debian mirror.
	unpackEnv = "KILONOVA_UNPACK_ANSIBLE"

	nodes   = 3
	timeout = 20 * time.Minute
	python  = "/usr/bin/python3" // what Debian's packages run with
)

// playbookRunner runs playbooks against one cloud.
type playbookRunner struct {
	t     *testing.T
	ctx   context.Context
	tree  string // where Ansible was unpacked
	cloud *cloud.Cloud
	image string
}

func newPlaybookRunner(t *testing.T) *playbookRunner {
	binary := testenv.Binary(t)
	testenv.NeedRoot(t)
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	t.Cleanup(cancel)
	p := &playbookRunner{t: t, ctx: ctx, tree: unpacked(ctx, t), image: filepath.Join(t.TempDir(), "release.raw")}
	if err := os.WriteFile(p.image, bytes.Repeat([]byte("kilonova"), 64<<10), 0o600); err != nil {
		t.Fatal(err)
	}
	var err error
	p.cloud, err = cloud.Up(ctx, cloud.Options{Binary: binary, Nodes: nodes, Driver: "sim", DiskMiB: 1024, Flags: []string{"--sim-boot-delay", "50ms", "--disk-ratio", "100"}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := p.cloud.Close(); err != nil {
			t.Error(err)
		}
	})
	return p
}

// A server has HA, a schedule and a start order that its task does not name. The module removes all other
// metadata and tags at each run, and the protections stay.
func TestAnsible_LeavesProtectionsAlone(t *testing.T) {
	p := newPlaybookRunner(t)
	if _, err := p.cloud.Nodes[0].Kilonova(p.ctx, "project", "set", "admin", "--ha"); err != nil {
		t.Fatal(err)
	}
	p.runPlaybook("protected.yaml", `{"role":"db"}`)
	check, err := p.cloud.ProtectByHand(p.ctx, "db", t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		p.runPlaybook("protected.yaml", `{"role":"db"}`)
		if err := check(); err != nil {
			t.Fatal(err)
		}
	}
}

// Whoever keeps a cloud in playbooks has it made, and found as it was asked for, changed and removed as with any other OpenStack.
func TestAnsible_PlayingAgainChangesNothing(t *testing.T) {
	p := newPlaybookRunner(t)
	for _, run := range []struct {
		name, book, told string
		changes          int // how many tasks change something
	}{
		{"all is made", "make.yaml", `{"role":"web"}`, 12},
		{"nothing is left to do", "make.yaml", `{"role":"web"}`, 0},
		{"a server gets more metadata", "make.yaml", `{"role":"web","tier":"front"}`, 1},
		{"nothing is left to do after the change", "make.yaml", `{"role":"web","tier":"front"}`, 0},
		{"all is removed", "remove.yaml", `{}`, 12},
	} {
		began := time.Now()
		changed := p.runPlaybook(run.book, run.told)
		t.Logf("%s: %d changes, %.0f s", run.name, changed, time.Since(began).Seconds())
		if changed != run.changes {
			t.Fatalf("%s: %d tasks changed something, want %d", run.name, changed, run.changes)
		}
	}
}

// unpacked is the directory with Ansible. The test is skipped when it is not there and may not be made.
func unpacked(ctx context.Context, t *testing.T) string {
	t.Helper()
	tree := filepath.Join(lab.CacheDir(), "ansible")
	if _, err := os.Stat(tree); err == nil {
		return tree
	}
	if os.Getenv(unpackEnv) == "" {
		testenv.Missing(t, "Ansible is not there: make ansible gets it")
	}
	if out, err := exec.CommandContext(ctx, "./unpack", tree).CombinedOutput(); err != nil {
		t.Fatalf("unpack Ansible: %v\n%s", err, out)
	}
	return tree
}

// recap is what the last line of a play says.
var recap = regexp.MustCompile(`localhost +: ok=\d+ +changed=(\d+) +unreachable=0 +failed=0`)

// runPlaybook runs a playbook and counts the tasks that changed something. told is the server's
// metadata.
func (p *playbookRunner) runPlaybook(book, told string) int {
	p.t.Helper()
	cmd := exec.CommandContext(p.ctx, python, filepath.Join(p.tree, "usr/bin/ansible-playbook"), "-i", "localhost,", "-c", "local",
		"-e", "ansible_python_interpreter="+python, "-e", "image_file="+p.image, "-e", `{"told":`+told+`}`, filepath.Join("testdata", book))
	home := p.t.TempDir()
	cmd.Env = append(os.Environ(), "PYTHONPATH="+filepath.Join(p.tree, "usr/lib/python3/dist-packages"), "OS_CLIENT_CONFIG_FILE="+p.cloud.CloudsFile(),
		"HOME="+home, "ANSIBLE_LOCAL_TEMP="+home, "ANSIBLE_REMOTE_TEMP="+home, "ANSIBLE_NOCOLOR=1", "LC_ALL=C.UTF-8")
	out, err := cmd.CombinedOutput()
	found := recap.FindSubmatch(out)
	if err != nil || found == nil {
		p.t.Fatalf("play %s: %v\n%s", book, err, out)
	}
	changed, err := strconv.Atoi(string(found[1]))
	if err != nil {
		p.t.Fatal(err)
	}
	return changed
}
