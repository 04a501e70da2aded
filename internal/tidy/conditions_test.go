package tidy

import (
	"go/ast"
	"go/printer"
	"go/token"
	"go/types"
	"os"
	"slices"
	"strings"
	"testing"
)

// oldConditionsFile lists the statements that were in an "if" before this rule. It may only shrink.
const oldConditionsFile = "internal/tidy/testdata/conditions.txt"

// A statement before the condition of an "if" is easily overlooked, so it must serve that condition.
func TestConditions_HideNoUnrelatedStatement(t *testing.T) {
	text, err := os.ReadFile(oldConditionsFile)
	if err != nil {
		t.Fatal(err)
	}
	old := map[string]int{}
	for line := range strings.Lines(string(text)) {
		old[strings.TrimSpace(line)]++
	}
	var problems []string
	for _, s := range sources(t) {
		if s.test {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			if n, ok := n.(*ast.IfStmt); ok && n.Init != nil && !servesCondition(n.Init, n.Cond) {
				statement := firstLine(t, s, n.Init)
				old[statement]--
				if old[statement] < 0 {
					problems = append(problems, s.at(n.Pos())+": "+statement)
				}
			}
			return true
		})
	}
	reportAll(t, problems, `Put this statement on its own line, before the "if".`)
}

// servesCondition reports whether a statement declares variables, or assigns to something that the
// condition reads.
func servesCondition(statement ast.Stmt, condition ast.Expr) bool {
	assignment, ok := statement.(*ast.AssignStmt)
	if !ok || assignment.Tok == token.DEFINE {
		return ok
	}
	reads := false
	ast.Inspect(condition, func(n ast.Node) bool {
		if read, ok := n.(ast.Expr); ok {
			isRead := func(target ast.Expr) bool { return types.ExprString(target) == types.ExprString(read) }
			reads = reads || slices.ContainsFunc(assignment.Lhs, isRead)
		}
		return !reads
	})
	return reads
}

func firstLine(t *testing.T, s *source, n ast.Node) string {
	t.Helper()
	var text strings.Builder
	if err := printer.Fprint(&text, s.set, n); err != nil {
		t.Fatal(err)
	}
	line, _, _ := strings.Cut(text.String(), "\n")
	return line
}
