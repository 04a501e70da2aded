package cluster

import (
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/internal/release"
)

// typesIn adds a type and all that its values can hold to found. It does not enter the fields that
// skip selects.
func typesIn(t reflect.Type, found map[reflect.Type]bool, skip func(reflect.StructField) bool) {
	if found[t] {
		return
	}
	found[t] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		typesIn(t.Elem(), found, skip)
	case reflect.Struct:
		for f := range t.Fields() {
			if !skip(f) {
				typesIn(f.Type, found, skip)
			}
		}
	}
}

func unencoded(f reflect.StructField) bool {
	return !f.IsExported() && !f.Anonymous || f.Tag.Get("json") == "-"
}

func TestGuards_EveryCommandDeclaresThem(t *testing.T) {
	view := newTestCluster(t).s.View()
	released := strings.Fields(string(must(os.ReadFile("testdata/released_commands.txt"))))
	for _, k := range kinds() {
		g, op := schema.commands[k].guard, full(k).Op
		if g == nil {
			t.Errorf("%s declares no guards: call guards on its op, as state_guards.go describes", k)
			continue
		}
		if old := slices.Contains(released, k.String()); old != (g.gate <= releasedCommands) || g.gate > CommandVersion {
			t.Errorf("%s has the gate %d; the last release has command set %d, and has the command: %v", k, g.gate, releasedCommands, old)
		}
		holds := map[reflect.Type]bool{}
		typesIn(reflect.TypeOf(op), holds, unencoded)
		if holds[reflect.TypeFor[InstanceID]()] && g.lock.locked == nil && !g.lock.exempt {
			t.Errorf("%s names a server: declare it with obeysLock or ignoresLock", k)
		}
		if _, ok := op.(serverOp); !ok && (g.lock.locked != nil || g.copies.outdated != nil) {
			t.Errorf("%s needs the method servers for its guards", k)
		} else if view.CheckLocks(op, false) != nil || len(view.LastCopyRisks(op)) > 0 {
			t.Errorf("%s is stopped in a cluster without servers", k)
		}
	}
}

// An older node stops at a field that it does not know, however deep in a command. The file lists
// the fields that need no tag, because they are as old as their commands or older than the tags.
func TestGuards_NewFieldsOfReleasedCommandsGiveTheirVersion(t *testing.T) {
	const file = "testdata/released_fields.txt"
	found := map[reflect.Type]bool{}
	for _, k := range kinds() {
		if op := schema.commands[k].newOp(); guardsOf(op).gate <= releasedCommands {
			typesIn(reflect.TypeOf(op), found, func(f reflect.StructField) bool { return unencoded(f) || fieldVersion(f) > releasedCommands })
		}
	}
	released := map[string][]string{}
	for line := range strings.Lines(string(must(os.ReadFile(file)))) {
		name, fields, _ := strings.Cut(line, ":")
		released[name] = strings.Fields(fields)
	}
	missing := map[string][]string{}
	for typ := range found {
		if typ.Kind() != reflect.Struct {
			continue
		}
		for f := range typ.Fields() {
			gated := fieldVersion(f) > releasedCommands && fieldVersion(f) <= CommandVersion && strings.Contains(string(f.Tag), ",omit")
			if !unencoded(f) && !gated && !slices.Contains(released[typ.Name()], f.Name) {
				missing[typ.Name()] = append(missing[typ.Name()], f.Name)
			}
		}
	}
	var lines string
	for _, name := range slices.Sorted(maps.Keys(missing)) {
		lines += "\n" + name + ": " + strings.Join(missing[name], " ")
	}
	if lines != "" {
		t.Errorf("These fields need omitempty or omitzero, and the tag since:\"%d\". If they were just released, add them to %s.%s", CommandVersion, file, lines)
	}
}

// A command that slips into the log beside an older node is refused there too.
func TestCheckVersion_RefusesEachCommandUntilAllNodesHaveItsGate(t *testing.T) {
	w := newTestCluster(t)
	for version := release.All[0].Commands; version <= CommandVersion; version++ {
		w.knows(first, version)
		for _, k := range kinds() {
			op := schema.commands[k].newOp()
			err := w.s.View().CheckVersion(op)
			if (err != nil) != (guardsOf(op).gate > version) {
				t.Errorf("%s with a node of version %d: %v", k, version, err)
			} else if err != nil {
				w.refuse(op, Conflict, "until all nodes are upgraded")
			}
		}
	}
}

func TestCheckVersion_FindsNewFieldsAtAnyDepth(t *testing.T) {
	type part struct {
		Old string
		New []string `since:"19"`
	}
	type op struct {
		PutSubnet
		Parts map[string][]*part
	}
	w := newTestCluster(t)
	w.knows(first, 18)
	for p, refused := range map[*part]bool{nil: false, {Old: "a", New: []string{}}: false, {New: []string{"a"}}: true} {
		if err := w.s.View().CheckVersion(&op{Parts: map[string][]*part{"a": {p}}}); (err != nil) != refused {
			t.Errorf("%+v: %v", p, err)
		}
	}
}
