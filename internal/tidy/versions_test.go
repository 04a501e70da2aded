package tidy

import (
	"go/ast"
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"testing"
)

// versionUse matches an exported gate, or a struct tag with a version.
var versionUse = regexp.MustCompile("^CommandSet(\\d+)$|^`.* since:\"(\\d+)\"")

// Every command passes the floor, so only Apply, which replays older logs, has a reason to check a
// command set at or below it.
func TestVersions_UpToTheFloorAreCheckedOnlyInApply(t *testing.T) {
	floor, uses := 0, map[string]int{}
	for _, s := range sources(t) {
		if s.test {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			var text string
			switch n := n.(type) {
			case *ast.ValueSpec:
				if n.Names[0].Name == "MinCommandVersion" {
					floor, _ = strconv.Atoi(types.ExprString(n.Values[0]))
				}
			case *ast.Ident:
				text = n.Name
			case *ast.BasicLit:
				text = n.Value
			}
			if m := versionUse.FindStringSubmatch(text); m != nil {
				uses[s.at(n.Pos())+": "+text], _ = strconv.Atoi(m[1] + m[2])
			}
			return true
		})
	}
	if floor == 0 {
		t.Fatal("MinCommandVersion must be a number")
	}
	maps.DeleteFunc(uses, func(_ string, version int) bool { return version > floor })
	reportAll(t, slices.Sorted(maps.Keys(uses)), "Delete the tag or the check with its fallback. Inside Apply, unexport the constant.")
}
