package terraform

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
)

// workspace is a directory with .tf files and the state of what they made.
type workspace struct {
	t    *testing.T
	ctx  context.Context
	dir  string
	env  []string
	vars map[string]any
}

// newWorkspace copies .tf files to a place of their own. clouds is the clouds.yaml that the provider reads.
func newWorkspace(ctx context.Context, t *testing.T, files, clouds string) *workspace {
	t.Helper()
	w := &workspace{t: t, ctx: ctx, dir: t.TempDir(), vars: map[string]any{}}
	w.must(os.CopyFS(w.dir, os.DirFS(files)))
	// The provider is taken from where it was built: no registry is asked, and "init" has nothing to do.
	config := filepath.Join(w.dir, "tofu.rc")
	w.must(os.WriteFile(config, fmt.Appendf(nil, "provider_installation {\n  dev_overrides {\n    %q = %q\n  }\n}\n",
		"terraform-provider-openstack/openstack", filepath.Dir(provider.Path())), 0o600))
	w.env = append(os.Environ(), "TF_CLI_CONFIG_FILE="+config, "OS_CLIENT_CONFIG_FILE="+clouds, "CHECKPOINT_DISABLE=1", "TF_IN_AUTOMATION=1")
	return w
}

func (w *workspace) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// tofu runs OpenTofu and returns what it printed.
func (w *workspace) tofu(args ...string) string {
	w.t.Helper()
	program, err := findTofu(w.ctx)
	w.must(err)
	cmd := exec.CommandContext(w.ctx, program, args...)
	cmd.Dir, cmd.Env = w.dir, w.env
	var said strings.Builder
	cmd.Stderr = &said
	out, err := cmd.Output()
	if err != nil {
		w.t.Fatalf("tofu %s: %v\n%s%s", strings.Join(args, " "), err, out, said.String())
	}
	return string(out)
}

// set gives variables new values; all others keep theirs.
func (w *workspace) set(vars map[string]any) {
	w.t.Helper()
	maps.Copy(w.vars, vars)
	text, err := json.Marshal(w.vars)
	w.must(err)
	w.must(os.WriteFile(filepath.Join(w.dir, "terraform.tfvars.json"), text, 0o600))
}

const planFile = "next.plan"

// plan says what would be done: an action ("create", "update", "replace", "delete") for each resource that would not stay as it is.
func (w *workspace) plan() map[string]string {
	w.t.Helper()
	w.tofu("plan", "-input=false", "-no-color", "-out="+planFile)
	var plan struct {
		Changes []struct {
			Address string
			Change  struct {
				Actions []string
				Before  map[string]any
				After   map[string]any
			}
		} `json:"resource_changes"`
	}
	w.must(json.Unmarshal([]byte(w.tofu("show", "-json", planFile)), &plan))
	todo := map[string]string{}
	for _, c := range plan.Changes {
		switch action := strings.Join(c.Change.Actions, ","); action {
		case "no-op", "read":
		case "delete,create", "create,delete":
			todo[c.Address] = "replace"
		case "update":
			todo[c.Address] = action
			w.t.Logf("%s: %s", c.Address, difference(c.Change.Before, c.Change.After))
		default:
			todo[c.Address] = action
		}
	}
	return todo
}

// difference names the attributes that an update changes.
func difference(before, after map[string]any) string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(after)) {
		if was, is := fmt.Sprint(before[name]), fmt.Sprint(after[name]); was != is {
			all = append(all, fmt.Sprintf("%s: %s -> %s", name, was, is))
		}
	}
	return strings.Join(all, "; ")
}

// apply does what was planned last, and fails when something is left to do afterwards.
func (w *workspace) apply() {
	w.t.Helper()
	w.tofu("apply", "-input=false", "-no-color", planFile)
	if left := w.plan(); len(left) > 0 {
		w.t.Fatalf("a second plan is not empty: %v", left)
	}
}

func (w *workspace) destroy() {
	w.t.Helper()
	w.tofu("destroy", "-auto-approve", "-input=false", "-no-color")
}

// cloudsOf gives somebody else a clouds.yaml of the same cloud.
func cloudsOf(t *testing.T, path, user, password, project string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var file struct {
		Clouds map[string]map[string]any `yaml:"clouds"`
	}
	if err := yaml.Unmarshal(text, &file); err != nil {
		t.Fatal(err)
	}
	auth, ok := file.Clouds[cloud.CloudName]["auth"].(map[string]any)
	if !ok {
		t.Fatalf("%s has no cloud %s", path, cloud.CloudName)
	}
	auth["username"], auth["password"], auth["project_name"] = user, password, project
	if text, err = yaml.Marshal(file); err != nil {
		t.Fatal(err)
	}
	theirs := filepath.Join(t.TempDir(), "clouds.yaml")
	if err := os.WriteFile(theirs, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return theirs
}
