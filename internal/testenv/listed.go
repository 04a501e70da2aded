package testenv

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv/plan"
)

// packageDir is the folder of the package under test. Tests may change the working directory later.
var packageDir, _ = os.Getwd()

// skipListed skips a slow test. It fails one that the table of slow tests lacks, because no tier
// would ever run it. Outside a checkout there is no table to check.
func skipListed(t testing.TB, reason string) {
	t.Helper()
	test, _, _ := strings.Cut(t.Name(), "/")
	for root := packageDir; strings.HasPrefix(test, "Test") && root != filepath.Dir(root); root = filepath.Dir(root) {
		p, err := plan.Load(root)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		if folder, _ := filepath.Rel(root, packageDir); p.RowOf(folder, test) == nil {
			t.Fatalf("the slow test %s has no tier: add it to %s, below \"folder %s\"", test, plan.File, folder)
		}
		break
	}
	t.Skip(reason)
}
