package cli

import (
	"bytes"
	"encoding/json"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
)

type thing struct {
	name string
	size bytesSize
	tags []string
}

var thingColumns = []column[thing]{
	{"Name", "name", func(t thing) any { return t.name }},
	{"Disk size", "disk_size", func(t thing) any { return t.size }},
	{"", "size", func(t thing) any { return t.size }},
	{"Tags", "tags", func(t thing) any { return t.tags }},
}

// TestPrint_ForPeopleAndForPrograms prints the same as a table and as JSON. What a user wrote does not break the table.
func TestPrint_ForPeopleAndForPrograms(t *testing.T) {
	things := []thing{{"web\n1\x1b", 1536, []string{"a", "b"}}, {"db", 5 << 30, nil}}
	var table, list, one bytes.Buffer
	for _, err := range []error{
		printList(printer{to: &table}, thingColumns, things), printList(printer{to: &list, json: true}, thingColumns, things),
		printOne(printer{to: &one}, thingColumns, things[1]),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	const wantTable = "NAME    DISK SIZE  TAGS\nweb 1   1.5 KiB    a, b\ndb      5.0 GiB    \n"
	if table.String() != wantTable {
		t.Errorf("table:\n%s", table.String())
	}
	const wantOne = "Name       db\nDisk size  5.0 GiB\n"
	if one.String() != wantOne {
		t.Errorf("one:\n%s", one.String())
	}
	var back []map[string]any
	if err := json.Unmarshal(list.Bytes(), &back); err != nil {
		t.Fatal(err)
	}
	if back[0]["name"] != things[0].name || back[0]["disk_size"] != 1536.0 || back[0]["size"] != 1536.0 {
		t.Errorf("JSON: %s", list.String())
	}
	var none bytes.Buffer
	if err := printList(printer{to: &none, json: true}, thingColumns, nil); err != nil || strings.TrimSpace(none.String()) != "[]" {
		t.Errorf("an empty list is %q, %v", none.String(), err)
	}
}

func jsonKeys[T any](columns []column[T]) []string {
	var keys []string
	for _, c := range columns {
		keys = append(keys, c.key)
	}
	return keys
}

// Programs depend on the keys of --output json. A key can be added, but never renamed or removed.
func TestPrint_KeepsTheReleasedJSONKeys(t *testing.T) {
	const (
		server = "id name status addresses image flavor host"
		image  = "id name status format size visibility"
		flavor = "id name vcpus ram_mib disk_gib public"
	)
	for name, c := range map[string]struct {
		keys     []string
		released string
	}{
		"server list":       {jsonKeys(serverColumns(false)), server},
		"server list --all": {jsonKeys(serverColumns(true)), server + " project"},
		"server show": {jsonKeys(serverDetails()),
			server + " project task fault fault_details zone key replica properties created updated"},
		"server rebuild": {jsonKeys(secretColumns()), "admin_password"},
		"image list":     {jsonKeys(imageColumns), image},
		"image show": {jsonKeys(imageResource.allColumns()), image + " container_format virtual_size minimum_disk_gib " +
			"minimum_ram_mib protected owner checksum tags properties created updated"},
		"flavor list": {jsonKeys(flavorColumns), flavor},
		"flavor show": {jsonKeys(flavorResource.allColumns()), flavor + " description properties"},
		"keypair":     {jsonKeys(keypairColumns), "name type fingerprint"},
		"network":     {jsonKeys(networkColumns), "id name status shared physical mtu subnets"},
		"subnet":      {jsonKeys(subnetColumns), "id name network range gateway pools dns"},
		"volume":      {jsonKeys(volumeColumns), "id name status gib type server"},
	} {
		for key := range strings.FieldsSeq(c.released) {
			if !slices.Contains(c.keys, key) {
				t.Errorf("%s: the key %q is missing from %q", name, key, c.keys)
			}
		}
		if unique := slices.Compact(slices.Sorted(slices.Values(c.keys))); len(unique) != len(c.keys) {
			t.Errorf("%s: a key occurs twice in %q", name, c.keys)
		}
	}
}

// TestBytesSize_Units reads sizes at the edges of units.
func TestBytesSize_Units(t *testing.T) {
	for n, want := range map[bytesSize]string{0: "0 B", 1023: "1023 B", 1024: "1.0 KiB", 1 << 20: "1.0 MiB", 3 << 29: "1.5 GiB", 1<<63 - 1: "8.0 EiB"} {
		if got := n.String(); got != want {
			t.Errorf("%d is %s instead of %s", int64(n), got, want)
		}
	}
}

// TestResolve_NamesAndIDs finds things by ID before names, and refuses to guess between two.
func TestResolve_NamesAndIDs(t *testing.T) {
	all := []named{{"1", "web"}, {"2", "db"}, {"3", "db"}, {"4", "1"}}
	find := func(arg string) (named, error) {
		return resolve("server", arg, all, func(n named) named { return n })
	}
	for arg, want := range map[string]string{"web": "1", "1": "1", "3": "3"} {
		if got, err := find(arg); err != nil || got.id != want {
			t.Errorf("%s: %v, %v", arg, got, err)
		}
	}
	if _, err := find("db"); err == nil || err.Error() != `2 servers are named "db": use one of these IDs: 2, 3` {
		t.Errorf("an ambiguous name: %v", err)
	}
	if _, err := find("nope"); err == nil || !strings.Contains(err.Error(), "kilonova server list") {
		t.Errorf("an unknown name: %v", err)
	}
}

// TestPairs_KeyAndValue reads properties.
func TestPairs_KeyAndValue(t *testing.T) {
	got, err := pairs("property", []string{"a=b", "c=d=e", "f=", "a=b"})
	if err != nil || len(got) != 3 || got["c"] != "d=e" || got["f"] != "" {
		t.Errorf("%v, %v", got, err)
	}
	for _, bad := range [][]string{{"a"}, {"=b"}, {""}, {"a=b", "a=c"}} {
		if _, err := pairs("property", bad); exitCode(err) != exitUsage {
			t.Errorf("%q: %v", bad, err)
		}
	}
}

// TestUpload_FileThatChanges is truncated, or grows, while it is read. Half a file is never taken for the image.
func TestUpload_FileThatChanges(t *testing.T) {
	for name, change := range map[string]func(string) error{
		"truncated": func(path string) error { return os.Truncate(path, 3) },
		"grown":     func(path string) error { return os.WriteFile(path, make([]byte, 100), 0o600) },
	} {
		path := writeTemp(t, "disk", "twelve bytes")
		u, err := openUpload(path)
		if err != nil {
			t.Fatal(err)
		}
		if err := change(path); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadAll(u); err == nil || !strings.Contains(err.Error(), "changed while it was read") {
			t.Errorf("%s: %v", name, err)
		}
		u.Close()
	}
	for _, bad := range []string{t.TempDir(), "/no/such/file", writeTemp(t, "empty", ""), os.DevNull} {
		if _, err := openUpload(bad); err == nil {
			t.Errorf("%s can be uploaded", bad)
		}
	}
}

// TestUserData_IsAlwaysEncoded reads text that happens to be base64. It is encoded all the same, and one that is too large is
// refused.
func TestUserData_IsAlwaysEncoded(t *testing.T) {
	if got, err := readUserData(writeTemp(t, "ud", "abcd"), io.Discard); err != nil || string(got) != "YWJjZA==" {
		t.Errorf("%q, %v", got, err)
	}
	if _, err := readUserData(writeTemp(t, "ud", strings.Repeat("x", maxUserData)), io.Discard); err != nil {
		t.Error(err)
	}
	if _, err := readUserData(writeTemp(t, "ud", strings.Repeat("x", maxUserData+1)), io.Discard); err == nil {
		t.Error("too much user data is taken")
	}
}
