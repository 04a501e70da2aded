// Package plan reads the table of slow tests, which gives each one its tier, time and subjects.
// The table's opening comment describes its format, and e2e/internal/runner runs its rows.
package plan

import (
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// File is the path of the table in the repository.
const File = "e2e/tests.txt"

// The tiers say which command runs a row.
const (
	Gate    = "gate"
	Release = "release"
	Soak    = "soak"
)

// A Plan is the parsed table.
type Plan struct {
	Subjects map[string][]string // path patterns by subject
	Suites   []string            // the make targets that SUITES may name
	Rows     []*Row
}

// A Row is a test, or a group of tests in one folder, that runs as one process and has one result.
type Row struct {
	Tier     string
	Time     time.Duration
	Subjects []string
	Folder   string
	Tests    []string          // patterns of test names, without the prefix "Test"; "-" for none
	Options  map[string]string // an option without a value maps to ""
	Args     []string          // flags of the test binary, or variables of make
}

var options = []string{"again", "alone", "always", "deps", "hosts", "make", "netns", "race", "reads"}

// field matches a word, in which spaces may be quoted.
var field = regexp.MustCompile(`(?:"[^"]*"|\S)+`)

// Has reports whether the row has an option.
func (r *Row) Has(option string) bool {
	_, ok := r.Options[option]
	return ok
}

// Name identifies the row.
func (r *Row) Name() string {
	name := r.Folder + " " + r.Tests[0]
	if r.Tests[0] == "-" {
		name = "make " + r.Options["make"]
	} else if len(r.Tests) > 1 {
		name += ",..."
	}
	return strings.TrimSpace(name + " " + r.Options["again"])
}

// Matches reports whether one of the row's patterns matches the name of a test function.
func (r *Row) Matches(test string) bool {
	return slices.ContainsFunc(r.Tests, func(pattern string) bool {
		ok, _ := path.Match("Test"+pattern, test)
		return ok
	})
}

// RowOf returns the row to which a test belongs, or nil.
func (p *Plan) RowOf(folder, test string) *Row {
	for _, r := range p.Rows {
		if r.Folder == folder && !r.Has("again") && r.Matches(test) {
			return r
		}
	}
	return nil
}

// Load reads the table of the repository at root.
func Load(root string) (*Plan, error) {
	text, err := os.ReadFile(filepath.Join(root, File))
	if err != nil {
		return nil, err
	}
	p := &Plan{Subjects: map[string][]string{}}
	var folder []string // the fields of the last "folder" line
	for i, line := range strings.Split(string(text), "\n") {
		line, _, _ = strings.Cut(line, "#")
		switch f := field.FindAllString(line, -1); {
		case len(f) == 0:
		case f[0] == "subject" && len(f) > 1:
			p.Subjects[f[1]] = append(p.Subjects[f[1]], f[2:]...)
		case f[0] == "suites":
			p.Suites = append(p.Suites, f[1:]...)
		case f[0] == "folder":
			folder = f[1:]
		default:
			if err := p.addRow(folder, f); err != nil {
				return nil, fmt.Errorf("%s:%d: %w", File, i+1, err)
			}
		}
	}
	return p, nil
}

func (p *Plan) addRow(folder, f []string) error {
	if len(folder) == 0 || len(f) < 4 || !slices.Contains([]string{Gate, Release, Soak}, f[0]) {
		return errors.New(`expected "gate|release|soak TIME SUBJECTS TESTS" below a "folder" line`)
	}
	took, err := time.ParseDuration(f[1])
	if err != nil {
		return err
	}
	r := &Row{
		Tier: f[0], Time: took, Subjects: strings.Split(f[2], ","),
		Folder: folder[0], Tests: strings.Split(f[3], ","), Options: map[string]string{},
	}
	for _, s := range r.Subjects {
		if _, ok := p.Subjects[s]; !ok {
			return fmt.Errorf("unknown subject %q", s)
		}
	}
	for _, word := range slices.Concat(folder[1:], f[4:]) {
		switch name, value, _ := strings.Cut(word, "="); {
		case slices.Contains(options, name):
			r.Options[name] = value
		case strings.HasPrefix(name, "-") || name == strings.ToUpper(name):
			r.Args = append(r.Args, strings.ReplaceAll(word, `"`, ""))
		default:
			return fmt.Errorf("unknown option %q", name)
		}
	}
	if slices.ContainsFunc(p.Rows, func(other *Row) bool { return other.Name() == r.Name() }) {
		return fmt.Errorf("another row has the name %q", r.Name())
	}
	p.Rows = append(p.Rows, r)
	return nil
}
