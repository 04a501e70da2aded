package tidy

import (
	"strings"
	"testing"
)

// The folder internal lies below everything else, so the top folders form no cycle. No entry in
// layers can make an exception.
func TestImports_InternalHasOnlyLibraries(t *testing.T) {
	for _, s := range sources(t) {
		if strings.Contains(s.path, "/internal/") && !below(s.folder, "e2e") {
			t.Errorf("%s: the product has no other internal folder than the top one: put the package beside its siblings", s.path)
		}
		if !below(s.folder, "internal") {
			continue
		}
		for _, imp := range s.file.Imports {
			if target, ours := strings.CutPrefix(unquote(imp), modulePath+"/"); ours && !below(target, "internal") {
				t.Errorf("%s: a library in internal may not import %s: let the caller pass in what it needs", s.at(imp.Pos()), target)
			}
		}
	}
}
