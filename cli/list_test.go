package cli

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io"
	"reflect"
	"strings"
	"testing"

	"github.com/rivo/uniseg"
	"go.yaml.in/yaml/v3"
)

func printThings(t *testing.T, p printer, things ...thing) string {
	t.Helper()
	var out bytes.Buffer
	if p.to = &out; p.format == asYAML {
		p.to, p.json = &yamlWriter{to: &out}, true
	}
	if err := printList(p, thingColumns, things); err != nil {
		return err.Error()
	}
	return out.String()
}

func TestList_SortsAndFilters(t *testing.T) {
	things := []thing{{"web-10", 2 << 30, []string{"lan=10.0.0.1"}}, {"Web-2", 900, []string{"a", "lan=10.0.0.11"}}, {"db", 900, nil}}
	for _, c := range []struct{ sort, filter, want string }{
		{"", "", "web-10 Web-2 db"},
		{"name", "", "db Web-2 web-10"},
		{"Disk-Size,-name", "", "Web-2 db web-10"},
		{"", "name=WEB-*", "web-10 Web-2"},
		{"", "name=web", ""},
		{"", "name!=web-? size=900", "db"},
		{"", "tags=10.0.0.1", "web-10"},
		{"", "tags=", "db"},
		{"", "0.0.1", "web-10 Web-2"},
		{"", "nme=x", `--filter: this list has no column "nme": use one of disk_size, name, size, tags`},
	} {
		flags := listFlags{columns: []string{"name"}, noHeader: true, sort: strings.Fields(strings.ReplaceAll(c.sort, ",", " ")), filters: strings.Fields(c.filter)}
		if got := strings.Join(strings.Fields(printThings(t, printer{list: flags}, things...)), " "); got != c.want {
			t.Errorf("--sort %q --filter %q: got %q, want %q", c.sort, c.filter, got, c.want)
		}
	}
}

// Anyone may have chosen a name. A spreadsheet must not run it, and sizes stay numbers.
func TestList_CSVKeepsFormulasText(t *testing.T) {
	for name, want := range map[string]string{
		`=HYPERLINK("x","y")`: `'=HYPERLINK("x","y")`, "+1": "'+1", "-2+3": "'-2+3", "@SUM(A1)": "'@SUM(A1)", "\t=1": "' =1", "\r=1": "' =1",
		"a=b, c": "a=b, c", "a;=1+1;": "a;'=1+1;", `a; "@b;c`: `a;' "@b;c`, "": "",
	} {
		records, err := csv.NewReader(strings.NewReader(printThings(t, printer{format: asCSV}, thing{name: name, size: -1}))).ReadAll()
		if err != nil || !reflect.DeepEqual(records, [][]string{{"name", "disk_size", "tags"}, {want, "-1", ""}}) {
			t.Errorf("%q: got %q, %v", name, records, err)
		}
	}
}

// YAML has the same value as JSON, whatever a name looks like.
func FuzzList_YAMLEqualsJSON(f *testing.F) {
	for _, name := range []string{"web", "no", "null", "1e3", "12:30", "2026-01-01", "a: b #c", "<<", "\x1b[0m\n", "😀\u2028\u0085\ufffe", " x", "a/b"} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		var fromJSON, fromYAML []struct{ Name any }
		text := printThings(t, printer{format: asYAML}, thing{name: name})
		if err := json.Unmarshal([]byte(printThings(t, printer{json: true}, thing{name: name})), &fromJSON); err != nil {
			t.Fatal(err)
		}
		if err := yaml.Unmarshal([]byte(text), &fromYAML); err != nil || !reflect.DeepEqual(fromJSON, fromYAML) || !strings.HasPrefix(text, "- name: ") {
			t.Errorf("%q: %v:\n%s", name, err, text)
		}
		if strings.Contains(text, "name: no\n") || strings.Contains(text, "name: 12:30\n") || strings.Contains(text, "\x1b") {
			t.Errorf("YAML 1.1 or a terminal would misread:\n%s", text)
		}
	})
}

// Wide characters count twice, long texts are cut, and a message is wrapped without loss.
func TestList_FitsEveryWidth(t *testing.T) {
	const message = "the volume could not be attached because its node does not answer"
	text := func(s string) func(int) any { return func(int) any { return s } }
	columns := []column[int]{
		{"ID", "id", func(i int) any { return fmt.Sprintf("%08d-0000-4000-8000-%012d", i/2, i) }},
		{"Name", "name", text(strings.Repeat("日本", 30))},
		{"Empty", "empty", text("")},
		{"Image", "image", text("debian-12-genericcloud-amd64")},
		{"Message", "message", text(message)},
	}
	for width := 30; width < 240; width++ {
		var out, notes bytes.Buffer
		if err := printList(printer{to: &out, notes: &notes, width: width}, columns, []int{2}); err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(out.String()) {
			if uniseg.StringWidth(line) > width {
				t.Fatalf("width %d:\n%s", width, &out)
			}
		}
		table := out.String()
		if !strings.HasPrefix(table, "NAME") || !strings.Contains(table, "  00000001\n") || !strings.Contains(table, "answer") || strings.Contains(table, "EMPTY") ||
			strings.Contains(table, "IMAGE") == strings.Contains(notes.String(), "Not shown: image.") {
			t.Fatalf("width %d:\n%s%s", width, table, &notes)
		}
	}
	var out bytes.Buffer
	if err := printList(printer{to: &out, notes: io.Discard, width: 200}, columns, []int{2, 3}); err != nil || !strings.Contains(out.String(), "8000-000000000003") {
		t.Errorf("IDs that begin alike must stay whole: %v:\n%s", err, &out)
	}
}

func TestPropertyWarning_NamesTheKeyThatWasMeant(t *testing.T) {
	for _, c := range [][4]string{
		{"server", "kilonova:replica", "2", "Did you mean kilonova:replicas?"},
		{"server", "Kilonova:HA", "true", "Did you mean kilonova:ha?"},
		{"server", "kilanova:ha", "true", "Did you mean kilonova:ha?"},
		{"server", "kilonova:ha", "ture", "takes true or false"},
		{"volume", "kilonova:ha", "true", "Kilonova's properties are kilonova:replicas, kilonova:disposable."},
		{"image", "kilonova:ha", "true", "has no effect on this image."},
		{"server", "kilonova:ha", "Yes", ""},
		{"flavor", "kilonova:root_volume_type", "ceph", ""},
		{"server", "role", "web", ""},
	} {
		if got := propertyWarning(c[0], c[1], c[2]); !strings.Contains(got, c[3]) || c[3] == "" && got != "" {
			t.Errorf("%q: got %q", c, got)
		}
	}
}
