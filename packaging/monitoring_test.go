package packaging_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
)

// Every alert has a unit test, and promtool passes them.
func TestAlerts_PassTheirUnitTests(t *testing.T) {
	testenv.NeedPrograms(t, "promtool")
	tests := read(t, "monitoring/alerts_test.yml")
	alerts := regexp.MustCompile(`- alert: (\w+)`).FindAllStringSubmatch(read(t, "monitoring/alerts.yml"), -1)
	if len(alerts) == 0 {
		t.Fatal("found no alerts")
	}
	for _, alert := range alerts {
		if !strings.Contains(tests, "- alertname: "+alert[1]+"\n") {
			t.Errorf("%s has no test in which it fires", alert[1])
		}
	}
	run(t, "promtool", "test", "rules", "monitoring/alerts_test.yml")
}

// promtool checks the dashboard's queries as if they were recording rules.
func TestDashboard_HasValidQueries(t *testing.T) {
	testenv.NeedPrograms(t, "promtool")
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	if err := json.Unmarshal([]byte(read(t, "monitoring/dashboard.json")), &dashboard); err != nil {
		t.Fatal(err)
	}
	var rules []map[string]string
	for _, p := range dashboard.Panels {
		for _, target := range p.Targets {
			rules = append(rules, map[string]string{"record": "panel", "expr": target.Expr})
		}
	}
	text, err := json.Marshal(map[string]any{"groups": []any{map[string]any{"name": "dashboard", "rules": rules}}})
	if err != nil || len(rules) == 0 {
		t.Fatalf("found %d queries: %v", len(rules), err)
	}
	file := filepath.Join(t.TempDir(), "rules.yml")
	if err := os.WriteFile(file, text, 0o644); err != nil {
		t.Fatal(err)
	}
	run(t, "promtool", "check", "rules", "--lint=none", file)
}
