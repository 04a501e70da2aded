package tidy

import (
	"go/ast"
	"slices"
	"testing"
)

// Private copies of these helpers drift apart in how they treat refusals and cancellation.
func TestLoops_UseTheSharedSleepAndPropose(t *testing.T) {
	var problems []string
	for _, s := range sources(t) {
		if s.test || s.folder == "node/loop" || !below(s.folder, "node") && !below(s.folder, "hostnet") {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				if n.Recv == nil && slices.Contains([]string{"sleep", "pause", "propose"}, n.Name.Name) {
					problems = append(problems, s.at(n.Pos())+": func "+n.Name.Name)
				}
			case *ast.CallExpr:
				if method, ok := n.Fun.(*ast.SelectorExpr); ok && method.Sel.Name == "Propose" && len(n.Args) == 2 {
					if _, literal := n.Args[1].(*ast.CompositeLit); literal {
						problems = append(problems, s.at(n.Pos())+": a direct call of Propose")
					}
				}
			}
			return true
		})
	}
	reportAll(t, problems, "Use backoff.Sleep, or Propose, Submit or Commit of node/loop.")
}
