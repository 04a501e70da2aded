package cluster

import (
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"testing"
)

// A field whose name suggests a secret is hidden, also inside a struct that is listed as a whole.
func TestAuditedTypes_ShowNoSecretField(t *testing.T) {
	suspect := regexp.MustCompile(`pass|secret|hash|payload|blob|user_data|token|(^|_)key$`)
	for name, kind := range auditedTypes {
		for _, f := range kind.fields() {
			at, names := kind.record, []string{}
			for _, index := range f.path {
				if at.Kind() == reflect.Pointer {
					at = at.Elem()
				}
				field := at.FieldByIndex(index)
				at, names = field.Type, []string{jsonName(field)}
			}
			typesIn(at, map[reflect.Type]bool{}, func(f reflect.StructField) bool { names = append(names, jsonName(f)); return unencoded(f) })
			for _, field := range names {
				if suspect.MatchString(field) && !f.secret {
					t.Errorf("the events of %s show %s in %s", name, field, f.name)
				}
			}
		}
	}
}

// Each declaration finds a record of its own type, or none.
func TestAuditedTypes_FitTheirRecords(t *testing.T) {
	w := busyTown(t)
	tables := tablesOf(w.s.View())
	known := map[string]bool{}
	for _, section := range schema.sections {
		section.each(tables, func(record any) bool {
			if v := reflect.Indirect(reflect.ValueOf(record)); v.Kind() == reflect.Struct && v.FieldByName("ID").Kind() == reflect.String {
				known[v.FieldByName("ID").String()] = true
			}
			return true
		})
	}
	described := 0
	for name, kind := range auditedTypes {
		objectType, _, _ := strings.Cut(name, ".")
		if kind.find == nil && tables.objectTypeNamed(objectType).find == nil {
			t.Errorf("%s has no way to find its record", name)
		}
		for id := range known {
			o := tables.auditedObject(&Audit{Action: name, ObjectType: objectType, Admin: true}, id)
			if o.found && kind.find == nil && len(o.values) == 0 {
				t.Errorf("%s %s is a %T, and not a %s", name, id, o.record, kind.record)
			}
			if o.found && changesBetween(nil, o.values) != nil {
				described++
			}
		}
	}
	if described < 20 {
		t.Errorf("only %d objects were described", described)
	}
}

func TestChangesBetween_StayShort(t *testing.T) {
	values := func(x any) []auditedValue { return flattenValue(nil, "f", reflect.ValueOf(x), false) }
	var long []string
	many := map[string]string{}
	for i := range 100 {
		long, many[fmt.Sprint(i)] = append(long, fmt.Sprint("10.0.0.", i)), strings.Repeat("v", 200)
	}
	for want, got := range map[string]*EventChanges{
		"":                                   changesBetween(values(long), values(long)),
		"f: true -> false":                   changesBetween(values(true), values(false)),
		"f.cores: 20 -> 0":                   changesBetween(values(map[string]int{"cores": 20}), values(map[string]int{"cores": 0})),
		"f.API_Key: (hidden) -> (hidden)":    changesBetween(values(map[string]string{"API_Key": "a"}), values(map[string]string{"API_Key": "b"})),
		"f: (none) -> https://(hidden)@s3/b": changesBetween(nil, values("https://me:p@ss@s3/b")),
		"f: (none) -> https://(hidden)@s3/c": changesBetween(nil, values("https://me:p/a s@s3/c")),
		"f: (99 unchanged) -> 10.0.0.99, (99 unchanged)": changesBetween(values(long[:99]), values(long)),
	} {
		if got.String() != want {
			t.Errorf("the changes are %q, want %q", got, want)
		}
	}
	if got := changesBetween(nil, values(many)).String(); len(got) > 2*maxChangeBytes || !strings.Contains(got, "(further fields)") {
		t.Errorf("the changes have %d bytes", len(got))
	}
}

// Until all nodes are upgraded, an event is stored as earlier releases store it.
func TestEventChanges_WaitForAllNodes(t *testing.T) {
	for version, want := range map[uint32]string{commandSet17 - 1: "", commandSet17: "name: a -> b"} {
		w := newTestCluster(t)
		n := existing(w.s.View().Node(first)).Clone()
		n.Commands = version
		w.do(&UpdateNode{Node: *n})
		w.active("a")
		last := w.s.View().LastEventID()
		w.apply(Command{Op: &UpdateInstance{ID: "a", Name: new("b")}, Audit: &Audit{Action: "server.update", ObjectType: "server", Object: "a", Project: home}})
		if events := collect(w.s.View().Events("", last)); len(events) != 1 || events[0].Changes.String() != want {
			t.Errorf("with command set %d the events are %+v", version, events)
		}
	}
}

// However many users log in, their events displace only a share of the log.
func TestLogins_DisplaceOnlyTheirShare(t *testing.T) {
	s := newState()
	for range MaxLogEvents - 2*eventShare {
		s.event().addEvent(&LogEvent{Action: "server.update", Project: ProjectID(fmt.Sprint(s.t.events.Len() % 10))})
	}
	for i := range MaxLogEvents {
		s.event().addEvent(&LogEvent{Action: ActionLogin, User: UserID(fmt.Sprint(i % 100))})
	}
	if _, oldest, _ := s.t.events.Min(); oldest.ID != 1 {
		t.Errorf("the oldest event is %+v", oldest)
	}
}
