package tidy

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const marksFile = "internal/tidy/testdata/marks.txt"

var (
	// mark matches the expressions that read one of the ways in which a copy of a disk can be bad.
	mark = regexp.MustCompile(`\.(File\.(Old|LostAt)|Copies\.(Damage|Dispute)|CopiesDiffer|AwaitsRecovery)$|^(v|vol|volume|old|root)\.Lost$`)

	// fileField matches the fields that say which file is a volume, and whether it is lost.
	fileField = regexp.MustCompile(`^(v|vol|volume|c|there)\.File$|\.File\.(Place|Edition|Old|LostAt)$`)
)

// markReaders are the files that may read a mark besides the judge, with the reason.
var markReaders = map[string]string{
	"node/diskcopies/check.go":         "it reports damage, and does so only once",
	"node/diskcopies/marks.go":         "it reports damage, and does so only once",
	"httpapi/clusterapi/protection.go": "the released field copies_differ shows that mark itself",
}

// fileWriters are the files that may assign to a volume's file, with the reason.
var fileWriters = map[string]string{
	"cluster/volume_file.go":    "it is the writer",
	"cluster/volume_source.go":  "a new volume has no file yet",
	"cluster/volume_reimage.go": "it undoes what volume_source.go has done to a clone of the record",
}

// Outside cluster, only View.Copies and View.Primary say whether a copy of a disk is good. Inside, the files
// that keep the marks are listed in testdata/marks.txt, and a new one asks the judge too.
func TestCopies_HaveOneJudgeAndOneWriter(t *testing.T) {
	text, err := os.ReadFile(marksFile)
	if err != nil {
		t.Fatal(err)
	}
	keepers := slices.DeleteFunc(strings.Split(string(text), "\n"), func(line string) bool { return line == "" || line[0] == '#' })
	var reads, writes []string
	used := map[string]bool{}
	for _, s := range sources(t) {
		if s.test || below(s.folder, "e2e") {
			continue
		}
		read, written := marksIn(s)
		if used[s.path] = len(read) > 0; markReaders[s.path] == "" && !slices.Contains(keepers, s.path) {
			reads = append(reads, read...)
		}
		if fileWriters[s.path] == "" {
			writes = append(writes, written...)
		}
	}
	for _, path := range keepers {
		if !used[path] {
			reads = append(reads, path+" is listed, but reads no mark")
		}
	}
	reportAll(t, reads, "Ask View.Primary or View.Copies, or in cluster the functions of state_copies.go.")
	reportAll(t, writes, "Call setFile, markLost or acceptFile in cluster/volume_file.go, and say where the data came from.")
}

func TestCopies_TheRuleFindsWhatItShould(t *testing.T) {
	const text = `package p
func good() bool { v.File.Progress = 0; return view.Primary(v).Wrong() }
func reads() bool { return v.File.Old != 0 || in.Copies.Damage != nil || v.Lost() }
func writes() { v.File.Node, v.File.Place = n, 1; v.File = VolumeFile{}; v.File.Edition++ }`
	s := &source{path: "x.go", set: token.NewFileSet()}
	var err error
	if s.file, err = parser.ParseFile(s.set, s.path, text, 0); err != nil {
		t.Fatal(err)
	}
	if reads, writes := marksIn(s); len(reads) != 3 || len(writes) != 3 {
		t.Errorf("the rule finds the reads %q and the writes %q", reads, writes)
	}
}

func marksIn(s *source) (reads, writes []string) {
	find := func(all *[]string, pattern *regexp.Regexp, e ast.Expr) {
		if text := types.ExprString(e); pattern.MatchString(text) {
			*all = append(*all, s.at(e.Pos())+": "+text)
		}
	}
	ast.Inspect(s.file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			if !strings.HasSuffix(types.ExprString(n), ".Lost") {
				find(&reads, mark, n)
			}
		case *ast.CallExpr:
			if strings.HasSuffix(types.ExprString(n.Fun), ".Lost") {
				find(&reads, mark, n.Fun)
			}
		case *ast.AssignStmt:
			for _, target := range n.Lhs {
				find(&writes, fileField, target)
			}
		case *ast.IncDecStmt:
			find(&writes, fileField, n.X)
		}
		return true
	})
	return reads, writes
}
