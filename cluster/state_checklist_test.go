package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/internal/release"
)

// These tests name the steps of "Add a resource" in CONTRIBUTING.md that the compiler cannot check.

const exemptionsFile = "testdata/checklist.txt"

// releasedCommands is the version of the command set of the last release.
var releasedCommands = release.All[len(release.All)-1].Commands

// checklist fails the test for each missing step that exemptionsFile does not list.
type checklist struct {
	t      *testing.T
	exempt map[string]bool
}

func newChecklist(t *testing.T) checklist {
	c := checklist{t, map[string]bool{}}
	for line := range strings.Lines(string(must(os.ReadFile(exemptionsFile)))) {
		if step, names, ok := strings.Cut(line, ":"); ok && !strings.HasPrefix(line, "#") {
			for _, name := range strings.Fields(names) {
				c.exempt[step+": "+name] = true
			}
		}
	}
	return c
}

func (c checklist) require(done bool, step, name, advice string) {
	c.t.Helper()
	if entry := step + ": " + name; !done && !c.exempt[entry] {
		c.t.Errorf("%s %s. If the step does not apply, add %q to %s.", name, advice, entry, exemptionsFile)
	}
}

func TestChecklist_EveryKindHasACommand(t *testing.T) {
	declaration := regexp.MustCompile(`func \(\*(\w+)\) Kind\(\) Kind +\{ return (\d+) \}`)
	for _, name := range must(filepath.Glob("*.go")) {
		for _, m := range declaration.FindAllStringSubmatch(string(must(os.ReadFile(name))), -1) {
			var k uint16
			if must(fmt.Sscan(m[2], &k)); !Kind(k).Known() {
				t.Errorf("%s: %s has no command: add an op to the commands method of its tables", name, m[1])
			}
		}
	}
}

// While a node has the last release, a newer command is refused before anything else is checked.
func TestChecklist_NewCommandsHaveAVersionGate(t *testing.T) {
	c, w := newChecklist(t), newTestCluster(t)
	w.knows(first, releasedCommands)
	released := strings.Fields(string(must(os.ReadFile("testdata/released_commands.txt"))))
	for _, k := range kinds() {
		if !slices.Contains(released, k.String()) {
			err := w.apply(Command{Op: full(k).Op}).Err
			c.require(err != nil && err.Code == Conflict && strings.Contains(err.Message, "upgraded"), "version gate", k.String(),
				`has no version gate: declare one in versions.go, and begin the apply function by refusing with Conflict, "... until all nodes are upgraded."`)
		}
	}
}

// Each stored table is tried with a record of busyTown.
func TestChecklist_EveryRecordIsKnownToTheHooks(t *testing.T) {
	c, busy := newChecklist(t), busyTown(t)
	for i := range schema.sections {
		sec := &schema.sections[i]
		var record reflect.Value
		sec.each(&busy.s.t, func(r any) bool { record = reflect.ValueOf(r); return false })
		if record.Kind() != reflect.Pointer {
			continue
		}
		name := record.Elem().Type().Name()
		project, owned := referringTo(record, ProjectID("doomed"))
		if owned {
			c.require(verifyFinds(t, sec, project), "verify", name, "may name a missing project: report its ID in the domain's verify hook")
			c.require(!outlives(t, sec, project, &DeleteProject{ID: "doomed"}), "project deletion", name,
				"outlives its project: handle it in the domain's checkProjectEmpty or dropProjects hook")
			c.require(c.exempt["quota: "+name] || hasQuota(t, sec, busy.log), "quota", name, "has no quota: add a QuotaName to DefaultQuota, and refuse with OverQuota")
		}
		if node, placed := referringTo(record, NodeID("doomed")); placed {
			c.require(verifyFinds(t, sec, node), "verify", name, "may name a missing node: report its ID in the domain's verify hook")
			c.require(!outlives(t, sec, node, &RemoveNode{ID: "doomed", Force: true}), "node loss", name,
				"still names a removed node: handle it in the domain's nodeChanged hook")
		}
		if id := record.Elem().FieldByName("ID"); id.Kind() == reflect.String {
			kind, found := objectTypeOf(t, sec, record.Interface(), id.String())
			c.require(found, "event object", name, "cannot be named by events: add it to the domain's eventObjects hook")
			c.require(!found || kind.gate != 0, "event gate", name, "has an event object type without a version gate: declare it with since")
		}
	}
}

// referringTo returns a copy of a record in which every field of id's type holds id.
func referringTo[ID ~string](record reflect.Value, id ID) (changed any, refers bool) {
	copied := reflect.New(record.Elem().Type())
	copied.Elem().Set(record.Elem())
	for _, field := range copied.Elem().Fields() {
		if field.Type() == reflect.TypeFor[ID]() && field.CanSet() {
			field.SetString(string(id))
			refers = true
		}
	}
	return copied.Interface(), refers
}

func verifyFinds(t *testing.T, sec *section, record any) bool {
	s := newTestCluster(t).s
	sec.put(s, record)
	err := s.View().Verify()
	return err != nil && strings.Contains(err.Error(), "doomed")
}

// outlives reports whether a record stays unchanged although removal succeeds.
func outlives(t *testing.T, sec *section, record any, removal Op) (kept bool) {
	w := newTestCluster(t)
	w.do(&PutProject{Project: Project{ID: "doomed", Name: "doomed"}})
	w.enrol("doomed", "192.0.2.99")
	sec.put(w.s, record)
	if must(w.s.Apply(w.index+1, []Command{{Op: removal}}))[0].Err == nil {
		sec.each(&w.s.t, func(r any) bool { kept = r == record; return !kept })
	}
	return kept
}

// hasQuota repeats the command that stored the section's first record, with all limits at zero.
func hasQuota(t *testing.T, sec *section, log []Command) bool {
	limits := map[QuotaName]int64{}
	for name := range DefaultQuota {
		limits[name] = 0
	}
	s := newState()
	for i, c := range log {
		before := s.View()
		if must(s.Apply(uint64(i+1), []Command{c})); sec.count(&s.t) > 0 {
			s = newState()
			s.t = *tablesOf(before)
			s.quota().putQuotaClass(&QuotaClass{Name: DefaultQuotaClass, Limits: limits})
			err := must(s.Apply(uint64(i+1), []Command{c}))[0].Err
			return err != nil && err.Code == OverQuota
		}
	}
	t.Fatalf("no command of busyTown fills section %d", sec.id)
	return false
}

// objectTypeOf returns the type of event objects that finds a record in an otherwise empty state.
func objectTypeOf(t *testing.T, sec *section, record any, id string) (eventObjectType, bool) {
	t.Helper()
	s := newState()
	sec.put(s, record)
	for _, kind := range schema.objects {
		if kind.find != nil && kind.find(&s.t, id).found {
			return kind, true
		}
	}
	return eventObjectType{}, false
}
