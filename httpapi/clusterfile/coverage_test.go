package clusterfile_test

import (
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/clusterfile"
)

func readFile(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// schemaAt returns the part of the schema at a dotted path of keys, which skips the names of objects.
func schemaAt(path string) reflect.Value {
	member := func(v reflect.Value, key string) reflect.Value {
		if v.IsValid() && v.Kind() == reflect.Map {
			if v = v.MapIndex(reflect.ValueOf(key)); v.IsValid() {
				return v.Elem()
			}
		}
		return reflect.Value{}
	}
	at := reflect.ValueOf(clusterfile.Schema())
	for key := range strings.SplitSeq(path, ".") {
		if !member(at, "properties").IsValid() {
			at = member(at, "additionalProperties")
		}
		at = member(member(at, "properties"), key)
	}
	return at
}

// everything returns the stored tables, the quotas with a default, the API's settings, and the fields of the file's records.
func everything(t *testing.T) (all []string) {
	sources, _ := filepath.Glob("../../cluster/*.go")
	table := regexp.MustCompile(`\b(?:stored\w*|single)\(\w+,\s*func\(t \*tables\).*?return &t\.(\w+)`)
	for _, source := range sources {
		for _, m := range table.FindAllStringSubmatch(readFile(t, source), -1) {
			all = append(all, "table."+m[1])
		}
	}
	for name := range cluster.DefaultQuota {
		all = append(all, "quota."+string(name))
	}
	for f := range reflect.TypeFor[clusterapi.Settings]().Fields() {
		if key, _, _ := strings.Cut(f.Tag.Get("json"), ","); !schemaAt("settings." + key).IsValid() {
			all = append(all, "setting."+key)
		}
	}
	for _, record := range []any{
		cluster.Settings{}, cluster.Aggregate{}, cluster.Flavor{}, cluster.StoragePool{}, cluster.PoolSettings{}, cluster.CephPool{}, cluster.VolumeType{},
		cluster.Domain{}, cluster.Project{}, cluster.Role{}, cluster.UserGroup{}, cluster.User{}, cluster.IdentityProvider{}, cluster.Directory{},
		cluster.Network{}, cluster.Subnet{}, cluster.Webhook{}, cluster.BackupTarget{}, cluster.BackupS3{}, cluster.BackupTargetPolicy{},
		cluster.BackupSchedule{}, cluster.ScheduledSources{}, cluster.ScheduleOptions{},
	} {
		for f := range reflect.TypeOf(record).Fields() {
			if !slices.Contains([]string{"ID", "Name", "Revision", "Created", "Updated"}, f.Name) {
				all = append(all, reflect.TypeOf(record).Name()+"."+f.Name)
			}
		}
	}
	return all
}

func TestCoverage_EverythingIsInTheFileOrListedAsLeftOut(t *testing.T) {
	listed := map[string]bool{}
	for line := range strings.Lines(readFile(t, "testdata/coverage.txt")) {
		what, where, ok := strings.Cut(line, ": ")
		if !ok || line[0] == '#' {
			continue
		}
		if where = strings.TrimSpace(where); !strings.HasPrefix(where, "left out, ") && !schemaAt(where).IsValid() {
			t.Errorf("the file has no key %s", where)
		}
		words := strings.Fields(what)
		for _, word := range words[1:] {
			listed[words[0]+"."+word] = true
		}
	}
	for _, name := range everything(t) {
		if !listed[name] {
			t.Errorf("%s is new: add it to the file, and say in testdata/coverage.txt where it is or why it is left out", name)
		}
		delete(listed, name)
	}
	if len(listed) > 0 {
		t.Errorf("these are gone: remove them from testdata/coverage.txt: %v", slices.Sorted(maps.Keys(listed)))
	}
}
