package terraform

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/testenv"
)

// site is one of two clusters, with a backup target of its own name.
type site struct {
	*harness.Cluster
	name, target, keyFile string
}

func newSite(t *testing.T, name string) *site {
	c := harness.NewLongCluster(t, cloud.Options{Nodes: 1, Driver: "sim", DiskMiB: 1024, Flags: []string{"--sim-boot-delay", "50ms", "--disk-ratio", "100"}}, timeout)
	s := &site{Cluster: c, name: name, target: t.TempDir(), keyFile: filepath.Join(t.TempDir(), "key")}
	supplies := newWorkspace(s.Ctx, t, filepath.Join("testdata", "site"), s.CloudsFile())
	supplies.plan()
	supplies.apply()
	var added clusterapi.BackupTarget
	out := s.run("backup", "target", "add", name, "--dir", s.target, "-o", "json")
	s.Must(json.NewDecoder(strings.NewReader(out[max(strings.Index(out, "{\n"), 0):])).Decode(&added))
	s.Must(os.WriteFile(s.keyFile, []byte(added.RecoveryKey), 0o600))
	return s
}

func (s *site) run(args ...string) string {
	s.T.Helper()
	return s.Kilonova(s.Nodes[0], args...)
}

// switchFrom moves the project of a standby from the other site to this one.
func (s *site) switchFrom(other *site, standby string) {
	s.T.Helper()
	s.Eventually("the standby is ready", 5*time.Minute, func() error {
		var got struct{ Standby clusterapi.Standby }
		err := s.Get(s.Ctx, s.Nodes[0], "/cluster/v1/standbys/"+standby, &got)
		if err == nil && got.Standby.Status != "ready" {
			err = fmt.Errorf("it is %+v", got.Standby)
		}
		return err
	})
	s.runWith(other, "standby", "switch", standby, "--from", other.name)
}

// runWith runs a command at this site that knows the other by its name.
func (s *site) runWith(other *site, args ...string) {
	s.T.Helper()
	clouds := map[string]any{}
	for _, each := range []*site{s, other} {
		var file struct{ Clouds map[string]any }
		text, err := os.ReadFile(each.CloudsFile())
		s.Must(err)
		s.Must(yaml.Unmarshal(text, &file))
		clouds[each.name] = file.Clouds[cloud.CloudName]
	}
	text, err := yaml.Marshal(map[string]any{"clouds": clouds})
	s.Must(err)
	file := filepath.Join(s.T.TempDir(), "clouds.yaml")
	s.Must(os.WriteFile(file, text, 0o600))
	cmd := s.Nodes[0].KilonovaOutside(s.Ctx, append(args, "--os-cloud", s.name)...)
	cmd.Env = append(cmd.Env, "OS_CLIENT_CONFIG_FILE="+file)
	out, err := cmd.CombinedOutput()
	s.T.Logf("%s at the site %s says:\n%s", args[:2], s.name, out)
	s.Must(err)
}

// A project moves to a second site and back. Terraform keeps its state, and finds nothing to change at either.
func TestSwitch_LeavesNothingToPlan(t *testing.T) {
	testenv.Slow(t)
	testenv.NeedRoot(t)
	needTools(t.Context(), t)
	first, second := newSite(t, "first"), newSite(t, "second")
	second.run("backup", "target", "add", "first", "--dir", first.target, "--read-only", "--recovery-key-file", first.keyFile)
	first.run("backup", "target", "add", "second", "--dir", second.target, "--read-only", "--recovery-key-file", second.keyFile)
	w := newWorkspace(first.Ctx, t, filepath.Join("testdata", "project"), first.CloudsFile())
	w.plan()
	w.apply()
	checkPlan := func(at *site, project string) {
		t.Helper()
		user, password := at.Administrator()
		w.env = append(w.env, "OS_CLIENT_CONFIG_FILE="+cloudsOf(t, at.CloudsFile(), user, password, project))
		if todo := w.plan(); len(todo) > 0 {
			t.Errorf("the plan at the %s site is not empty:\n%s", at.name, w.tofu("show", "-no-color", planFile))
		}
	}

	first.run("backup", "schedule", "create", "often", "--project", "admin", "--target", "first", "--schedule", "*/5 * * * *", "--keep-last", "3")
	first.run("backup", "schedule", "run", "often")
	second.Eventually("the second site lists the project's backups", time.Minute, func() error {
		_, err := second.Nodes[0].Kilonova(second.Ctx, "standby", "create", "admin", "--target", "first", "--as", "shop")
		return err
	})
	second.switchFrom(first, "shop")
	user, _ := second.Administrator()
	second.run("role", "add", "member", "--user", user, "--project", "shop")
	checkPlan(second, "shop")
	first.Eventually("the floating IPs have targets only at the second site", 5*time.Minute, func() error {
		left, moved := first.run("floating-ip", "list"), second.run("floating-ip", "list", "--project", "shop")
		if strings.Contains(left, "192.168.10.") || strings.Count(moved, "192.168.10.") != 2 {
			return fmt.Errorf("they are\n%s\nand\n%s", left, moved)
		}
		return nil
	})
	first.switchFrom(second, "admin")
	checkPlan(first, "admin")
}
