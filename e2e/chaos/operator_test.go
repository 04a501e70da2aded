package chaos

import (
	"errors"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/audit"
)

func TestChoose_TakesTheNewestGoodCopyOrReportsItsLoss(t *testing.T) {
	for _, tc := range []struct {
		copies        string
		primaryIntact bool
		want          string
	}{
		{"primary=changed replica=current", true, "primary"},
		{"primary=changed replica=current", false, "replica"},
		{"primary=damaged replica=current", true, "replica"},
		{"primary=damaged 1=outdated", true, "primary"},
		{"primary=current 3=damaged 2=outdated 1=outdated", false, "2"},
		{"primary=damaged replica=incomplete", false, ""},
		{"primary=damaged 1=damaged", false, ""},
		{"primary=current", false, ""},
	} {
		var d diskCopies
		for c := range strings.FieldsSeq(tc.copies) {
			id, state, _ := strings.Cut(c, "=")
			d.Copies = append(d.Copies, audit.DiskCopy{ID: id, State: state})
		}
		if got, err := d.choose(tc.primaryIntact); got != tc.want || errors.Is(err, errLastCopyLost) != (tc.want == "") {
			t.Errorf("%+v: got %q, %v", tc, got, err)
		}
	}
}
