package tidy

import (
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"testing"
)

// backupTime matches the moment of a backup, or of a standby's copy.
var backupTime = regexp.MustCompile(`\.Times\.Data$|\.DataTime\(\)$|^(m|member|server)\.Data$`)

// timeComparers are the files that may compare two such moments, with the reason.
var timeComparers = map[string]string{
	"cluster/backup_latest.go":             "it says which backup is the latest",
	"cluster/backup_standby_activation.go": "the logs of earlier releases replay its comparison",
}

// A clock cannot say which of two backups has the later data.
func TestBackups_AreOrderedInOnePlace(t *testing.T) {
	var found []string
	for _, s := range sources(t) {
		if !s.test && !below(s.folder, "e2e") && timeComparers[s.path] == "" {
			found = append(found, comparedBackupTimes(s)...)
		}
	}
	reportAll(t, found, "Ask cluster.LatestOf or cluster.CompareTaken.")
}

func comparedBackupTimes(s *source) (found []string) {
	ast.Inspect(s.file, func(n ast.Node) bool {
		var operands []ast.Expr
		switch n := n.(type) {
		case *ast.BinaryExpr:
			if slices.Contains([]token.Token{token.LSS, token.LEQ, token.GTR, token.GEQ, token.SUB}, n.Op) {
				operands = []ast.Expr{n.X, n.Y}
			}
		case *ast.CallExpr:
			if slices.Contains([]string{"cmp.Compare", "cmp.Less", "min", "max"}, types.ExprString(n.Fun)) {
				operands = slices.Clone(n.Args)
			}
		}
		if len(slices.DeleteFunc(operands, func(e ast.Expr) bool { return !backupTime.MatchString(types.ExprString(e)) })) > 1 {
			found = append(found, s.at(n.Pos())+": "+types.ExprString(n.(ast.Expr)))
		}
		return true
	})
	return found
}
