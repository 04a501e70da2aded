package main

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/internal/testenv/plan"
)

// A part is a file of the working tree, or one test function. A test file's own part holds what is
// left without its imports and its tests, so that a change to one test leaves the others' keys alone.
type part struct {
	path, test string
	sum        [sha256.Size]byte
}

// A tree is the working tree, without the files that Git ignores.
type tree struct {
	plan     *plan.Plan
	parts    []part
	read     time.Time
	subjects map[string][]string // by path
}

func git(args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.Command("git", append([]string{"-c", "safe.directory=*"}, args...)...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %w: %s", args[0], err, bytes.TrimSpace(stderr.Bytes()))
	}
	return string(out), nil
}

// paths splits and sorts what Git prints with -z. It leaves out the record, on which no row depends.
func paths(list string) []string {
	all := slices.Compact(slices.Sorted(strings.FieldsFuncSeq(list, func(r rune) bool { return r == 0 })))
	return slices.DeleteFunc(all, func(name string) bool { return name == proofFile })
}

func readTree(p *plan.Plan) (*tree, error) {
	list, err := git("ls-files", "-z", "--cached", "--others", "--exclude-standard")
	if err != nil {
		return nil, err
	}
	t := &tree{plan: p, read: time.Now(), subjects: map[string][]string{}}
	for _, name := range paths(list) {
		if info, err := os.Stat(name); errors.Is(err, fs.ErrNotExist) || err == nil && info.IsDir() {
			continue
		}
		text, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		t.parts = append(t.parts, split(name, text)...)
	}
	return t, nil
}

// split returns the parts of a file.
func split(name string, text []byte) (parts []part) {
	whole := []part{{path: name, sum: sha256.Sum256(text)}}
	if !strings.HasSuffix(name, "_test.go") {
		return whole
	}
	file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
	if err != nil {
		return whole // The compiler reports it.
	}
	var shared []byte
	for _, d := range file.Decls {
		source := text[d.Pos()-file.FileStart : d.End()-file.FileStart]
		if f, ok := d.(*ast.FuncDecl); ok && bytes.HasPrefix(source, []byte("func Test")) && f.Name.Name != "TestMain" {
			parts = append(parts, part{name, f.Name.Name, sha256.Sum256(source)})
		} else if !bytes.HasPrefix(source, []byte("import")) {
			shared = append(shared, source...)
		}
	}
	if shared != nil {
		parts = append(parts, part{path: name, sum: sha256.Sum256(shared)})
	}
	return parts
}

// changedSince returns the parts that were added, changed or removed since a commit.
func (t *tree) changedSince(commit string) (changed []part, err error) {
	tracked, err := git("diff", "-z", "--name-only", "--no-renames", "--end-of-options", commit, "--")
	if err != nil {
		return nil, err
	}
	untracked, err := git("ls-files", "-z", "--others", "--exclude-standard")
	if err != nil {
		return nil, err
	}
	for _, name := range paths(tracked + untracked) {
		if !strings.HasSuffix(name, "_test.go") {
			changed = append(changed, part{path: name})
			continue
		}
		old, _ := git("show", commit+":"+name) // A new file has no earlier text.
		before := split(name, []byte(old))
		for _, p := range t.parts {
			if p.path == name && !slices.Contains(before, p) {
				changed = append(changed, p)
			}
		}
		if old != "" {
			changed = append(changed, slices.DeleteFunc(before, func(p part) bool { return slices.Contains(t.parts, p) })...)
		}
	}
	return changed, nil
}

func startsWithAny(name string, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return p == "." || p != "" && strings.HasPrefix(name, p) })
}

func isPage(name string) bool {
	return strings.HasSuffix(name, ".md") || strings.HasPrefix(name, "docs/")
}

// isCommon reports whether every result depends on a file: it is part of the product or of the lab.
func isCommon(name string) bool {
	if isPage(name) || strings.HasSuffix(name, "_test.go") || strings.Contains(name, "/testdata/") || path.Base(name) == "doc.go" {
		return false
	}
	if startsWithAny(name, "e2e/internal/", "e2e/smallguest/", "scripts/deps", "scripts/hosts") {
		return !startsWithAny(name, "e2e/internal/runner/")
	}
	return !startsWithAny(name, "e2e/", "web/", "scripts/", ".ci/", ".git", "Makefile")
}

// runs reports whether the part is a test that the row runs.
func (t *tree) runs(r *plan.Row, p part) bool {
	return p.test != "" && path.Dir(p.path) == r.Folder && r.Matches(p.test) && (r.Has("again") || t.plan.RowOf(r.Folder, p.test) == r)
}

// makefiles are the files that define the targets of make.
var makefiles = []string{"Makefile", "e2e/targets.mk"}

// uses reports whether the part is one of the row's tests, supports them, or is read by them.
func (t *tree) uses(r *plan.Row, p part) bool {
	if startsWithAny(p.path, strings.Split(r.Options["reads"], ",")...) || r.Has("make") && slices.Contains(makefiles, p.path) {
		return true
	}
	if r.Folder == "." {
		return !isPage(p.path) && p.path != plan.File
	}
	if !strings.HasPrefix(p.path, r.Folder+"/") || isPage(p.path) || path.Base(p.path) == "doc.go" || isCommon(p.path) {
		return false
	}
	if strings.HasSuffix(p.path, "_test.go") {
		return path.Dir(p.path) == r.Folder && (p.test == "" || r.Tests[0] == "-" || t.runs(r, p))
	}
	return true
}

// subjectsOf returns the subjects of a file of the product or of the lab, and none for other files.
func (t *tree) subjectsOf(name string) []string {
	subjects, known := t.subjects[name]
	if known || !isCommon(name) {
		return subjects
	}
	for _, s := range slices.Sorted(maps.Keys(t.plan.Subjects)) {
		if slices.ContainsFunc(t.plan.Subjects[s], func(p string) bool {
			return strings.HasPrefix(name, p) || !strings.Contains(p, "/") && strings.Contains(name, p)
		}) {
			subjects = append(subjects, s)
		}
	}
	if subjects == nil {
		subjects = []string{"core"}
	}
	t.subjects[name] = subjects
	return subjects
}

// covers reports whether the part belongs to one of the row's subjects.
func (t *tree) covers(r *plan.Row, p part) bool {
	return slices.ContainsFunc(t.subjectsOf(p.path), func(s string) bool { return slices.Contains(r.Subjects, s) })
}

// editedInput returns a file of the row's key that was edited after the tree was read, or "".
func (t *tree) editedInput(r *plan.Row) string {
	for _, p := range t.parts {
		if isCommon(p.path) || t.uses(r, p) {
			if info, err := os.Stat(p.path); err != nil || info.ModTime().After(t.read) && info.ModTime().Before(time.Now()) {
				return p.path
			}
		}
	}
	return ""
}

// hash sums up a text and the chosen parts.
func (t *tree) hash(text string, chosen func(part) bool) string {
	h := sha256.New()
	h.Write([]byte(text))
	for _, p := range t.parts {
		if chosen(p) {
			h.Write(append([]byte(p.path), p.sum[:]...))
		}
	}
	return fmt.Sprintf("%.12x", h.Sum(nil))
}

// testsOf returns the names of the test functions that a row runs.
func (t *tree) testsOf(r *plan.Row) (names []string) {
	for _, p := range t.parts {
		if t.runs(r, p) {
			names = append(names, p.test)
		}
	}
	return names
}
