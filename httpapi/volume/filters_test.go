package volume_test

import (
	"strings"
	"testing"
)

func TestFilters_FindWhatTheirValueCreated(t *testing.T) {
	s := newSite(t)
	id := s.get(202, "demo", "POST /volumes", `{"volume": {"size": "01", "name": " data "}}`)["volume"].(map[string]any)["id"].(string)
	for filter, want := range map[string]int{"name=+data+": 1, "size=01": 1, "id=" + strings.ToUpper(id): 1, "size=02": 0} {
		if got := s.get(200, "demo", "GET /volumes?"+filter, "")["volumes"].([]any); len(got) != want {
			t.Errorf("%s finds %v", filter, got)
		}
	}
}
