package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// One join token has had its time, and another has not. The list says which.
func TestTokenList_MarksWhatHasExpired(t *testing.T) {
	now := time.Date(2026, 3, 4, 5, 0, 0, 0, time.UTC)
	var out strings.Builder
	err := tokenTable(printer{to: &out}, []clusterapi.Token{{ID: "old", Uses: 1, Expires: now.Add(-time.Hour)}, {ID: "new", Uses: 2, Expires: now.Add(time.Hour)}}, now)
	const want = `ID   USES LEFT  EXPIRES
old  1          2026-03-04T04:00:00Z (expired)
new  2          2026-03-04T06:00:00Z
`
	if err != nil || out.String() != want {
		t.Errorf("%v:\n%s", err, &out)
	}
}
