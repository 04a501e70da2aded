package tidy

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"regexp/syntax"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// A term is a word that users would have to decode, and the standard term to use in its place.
type term struct {
	private  *regexp.Regexp
	literals []string // each match of private contains one of these, in lower case
	standard string
	ordinary *regexp.Regexp // phrases in which the word has its usual meaning; may be nil
}

func newTerm(private, standard string, ordinary ...string) term {
	phrase := func(p string) *regexp.Regexp {
		return regexp.MustCompile(`(?i)\b(?:` + strings.ReplaceAll(p, " ", `\s+`) + `)\b`)
	}
	t := term{private: phrase(private), standard: standard}
	tree, _ := syntax.Parse(t.private.String(), syntax.Perl)
	t.literals = requiredLiterals(tree)
	if len(ordinary) > 0 {
		t.ordinary = phrase(strings.Join(ordinary, "|"))
	}
	return t
}

// requiredLiterals returns strings of which every match of re contains one. Looking for those first
// is many times faster than matching re against every text.
func requiredLiterals(re *syntax.Regexp) []string {
	shortest := func(all []string) int {
		return len(slices.MinFunc(all, func(a, b string) int { return len(a) - len(b) }))
	}
	literals := []string{""}
	switch re.Op {
	case syntax.OpLiteral:
		literals[0] = strings.ToLower(string(re.Rune))
	case syntax.OpAlternate:
		literals = nil
		for _, sub := range re.Sub {
			literals = append(literals, requiredLiterals(sub)...)
		}
	case syntax.OpConcat:
		for _, sub := range re.Sub {
			if other := requiredLiterals(sub); shortest(other) > shortest(literals) {
				literals = other
			}
		}
	}
	return literals
}

// determiner precedes a noun. It tells "the remains" from "it remains".
const determiner = `(?:a|an|the|its|their|no|any|whose|\w+'s)`

var terms = []term{
	newTerm(`(?:go|goes|going|went|gone) on`, "continue, resume or fail over"),
	newTerm(`anew`, "again, recreate or restart"),
	newTerm(`room`, "capacity or free space", `(?:server|machine) room`),
	newTerm(`cards?`, "NIC", `(?:graphics|video|SD|smart|interface) cards?`),
	newTerm(`authority|authorities`, "CA", `certificat(?:e|ion) authorit(?:y|ies)`),
	newTerm(`(?:give|gives|given|giving|gave) (?:(?:it|them|`+determiner+` \w+) )?up`,
		"abandon, evacuate or mark as failed"),
	newTerm(`(?:take|takes|taken|taking|took) (?:\S+ ){0,2}for dead`, "declared dead"),
	newTerm(`(?:un)?guard(?:s|ed|ing)?`, "HA-protected", `guards? against`),
	newTerm(`(?:its|their|no|whose|\w+'s|that|last) word|word (?:of|from|that)`,
		"report, confirmation or lease renewal"),
	newTerm(`bounds|(?:`+determiner+`|this|each|every|without) bound|bound (?:of|for)`, "limit",
		`out of bounds`, `(?:upper|lower) bounds?`, `(?:a|the|no|any) bound (?:port|socket|address)`),
	newTerm(`(?:let|lets|letting) go`, "release or detach"),
	newTerm(`(?:stand|stands|standing|stood) still`, "pause, stall or downtime"),
	newTerm(`mend(?:s|ed|ing)?`, "fix or repair"),
	newTerm(`agreement`, "Raft or consensus", `(?:licen[cs]e|level|key) agreement`),
	newTerm(`harm(?:s|ed)?|hurts?`, "fault or damage"),
	newTerm(`seat(?:s|ed)?`, "Raft member or concurrency slot"),
	newTerm(`boards?`, "lease file"),
	newTerm(`keepers?`, "the component's job, such as key manager or replica sender"),
	newTerm(`tend(?:s|ed|ing|er|ers)?`, "own or owner node", `tend(?:s|ed)? to`),
	newTerm(`patience`, "timeout or backoff"),
	newTerm(`errands?`, "task"),
	newTerm(`remnants?|(?:the|its|their|whose|\w+'s) remains|remains of`, "orphaned device or orphaned file",
		`what remains of`),
	newTerm(`stakes?`, "last-copy check"),
	newTerm(`spent`, "archived usage, or used", `(?:time|seconds) spent`, `spent (?:in|on|\w+ing)`),
	newTerm(`farewells?`, "clean NBD disconnect"),
	newTerm(`crowd(?:s|ed)?`, "admission control or load"),
	newTerm(`(?:un)?sound`, "healthy", `sound (?:devices?|like)`),
	newTerm(`story|stories`, "end-to-end test"),
	newTerm(`deeds?`, "operation"),
	newTerm(`cues?`, "crash point"),
	newTerm(`towns?`, "test cluster"),
	newTerm(`annals|chronicles?|testimony|testimonies|tales?`, "history or guest write log"),
	newTerm(`rifts?`, "network partition"),
	newTerm(`wardens?`, "lease monitor"),
}

// notProse matches the parts of a text that name something instead of describing it: code spans,
// link targets, URLs, flags, and paths or file names.
var notProse = regexp.MustCompile("`[^`]*`" + `|\]\([^)]*\)|\bhttps?://\S+|\B--[\w-]+|\w*(?:[/.=]\w[\w-]*)+`)

// blank replaces all but the line breaks of s, so that offsets and line numbers stay valid.
func blank(s string) string {
	b := []byte(s)
	for i, c := range b {
		if c != '\n' {
			b[i] = '#'
		}
	}
	return string(b)
}

// A finding is a private word at a byte offset of a text.
type finding struct {
	offset         int
	word, standard string
}

func (f finding) String() string { return fmt.Sprintf("%q: say %s", f.word, f.standard) }

func privateWords(text string) []finding {
	text = notProse.ReplaceAllStringFunc(text, blank)
	var found []finding
	lower := strings.ToLower(text)
	for _, t := range terms {
		possible := slices.ContainsFunc(t.literals, func(s string) bool { return strings.Contains(lower, s) })
		if !possible || !t.private.MatchString(text) {
			continue
		}
		rest := text
		if t.ordinary != nil {
			rest = t.ordinary.ReplaceAllStringFunc(text, blank)
		}
		for _, m := range t.private.FindAllStringIndex(rest, -1) {
			found = append(found, finding{m[0], strings.Join(strings.Fields(text[m[0]:m[1]]), " "), t.standard})
		}
	}
	slices.SortFunc(found, func(a, b finding) int { return a.offset - b.offset })
	return found
}

// product reports whether s is part of the binary, as opposed to tests and their support packages.
func (s *source) product() bool {
	return !s.test && !below(s.folder, "e2e") && !strings.HasSuffix(s.folder, "test")
}

// heading matches a table heading of one word. Other strings without a space are identifiers, JSON
// keys, metric names or failpoint names, which programs depend on.
var heading = regexp.MustCompile(`^[A-Z]+$`)

// checkStrings returns one message for each private word in the string literals of s.
func checkStrings(s *source) []string {
	var out []string
	tags := map[*ast.BasicLit]bool{}
	ast.Inspect(s.file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.Field:
			tags[n.Tag] = true
		case *ast.BasicLit:
			text, ok := stringValue(n)
			if !ok || tags[n] || !strings.ContainsAny(text, " \t\n") && !heading.MatchString(text) {
				break
			}
			if found := privateWords(text); len(found) > 0 && !excused(s, n.Pos()) {
				for _, f := range found {
					out = append(out, s.at(n.Pos())+": "+f.String())
				}
			}
		}
		return true
	})
	return out
}

// stringValue returns the text of a string literal, or of the first literal in a concatenation.
func stringValue(e ast.Expr) (string, bool) {
	switch e := e.(type) {
	case *ast.BinaryExpr:
		return stringValue(e.X)
	case *ast.BasicLit:
		text, err := strconv.Unquote(e.Value)
		return text, err == nil && e.Kind == token.STRING
	}
	return "", false
}

var codeBlock = regexp.MustCompile("(?ms)^[ \t]*```.*?^[ \t]*```")

// checkMarkdown returns one message for each private word outside code. A comment that begins with
// "<!-- tidy:" excuses its own line and the next three.
func checkMarkdown(name, text string) []string {
	var out []string
	lines := strings.Split(text, "\n")
	for _, f := range privateWords(codeBlock.ReplaceAllStringFunc(text, blank)) {
		i := strings.Count(text[:f.offset], "\n")
		if !strings.Contains(strings.Join(lines[max(0, i-3):i+1], "\n"), "<!-- tidy:") {
			out = append(out, fmt.Sprintf("%s:%d: %s", name, i+1, f))
		}
	}
	return out
}

// textFiles returns the contents of the repository's files that keep accepts, by path.
func textFiles(t *testing.T, keep func(name string) bool) map[string]string {
	t.Helper()
	out := map[string]string{}
	err := fs.WalkDir(os.DirFS("."), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		base := d.Name()
		hidden := strings.HasPrefix(base, ".") && name != "." && name != ".ci"
		if d.IsDir() && (hidden || base == "testdata" || base == "bin" || base == "dist" || base == "node_modules") {
			return filepath.SkipDir
		}
		if !d.Type().IsRegular() || !keep(name) {
			return nil
		}
		text, err := os.ReadFile(name)
		out[name] = string(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(out) == 0 {
		t.Fatal("found no files: is the test run from the root?")
	}
	return out
}

func isMarkdown(name string) bool { return strings.HasSuffix(name, ".md") }

func reportAll(t *testing.T, problems []string, advice string) {
	t.Helper()
	if len(problems) > 0 {
		slices.Sort(problems)
		t.Errorf("%s\n%s", advice, strings.Join(problems, "\n"))
	}
}

func TestWords_StringsAndDocsUseStandardTerms(t *testing.T) {
	var problems []string
	for _, s := range sources(t) {
		if s.product() {
			problems = append(problems, checkStrings(s)...)
		}
	}
	for name, text := range textFiles(t, isMarkdown) {
		problems = append(problems, checkMarkdown(name, text)...)
	}
	reportAll(t, problems, `Use the standard term. If the word is right, give the reason in a "tidy:" comment above it.`)
}

func TestWords_PrivateUsesAreFoundAndOrdinaryOnesAreNot(t *testing.T) {
	for text, want := range map[string]string{
		"the guest goes on without its replica":     "goes on",
		"Defined anew.":                             "anew",
		"no node has room":                          "room",
		"a card was removed":                        "card",
		"the cluster's authority":                   "authority",
		"give a replica up":                         "give a replica up",
		"it was given\nup":                          "given up",
		"took a node for dead":                      "took a node for dead",
		"without the leader's word":                 "leader's word",
		"A bound for all":                           "A bound",
		"the remains of a disk":                     "the remains",
		"GUARDED":                                   "GUARDED",
		"the certificate authority, the authority":  "authority",
		"the port is bound to a host":               "",
		"the volume remains attached":               "",
		"the user's password, in other words":       "",
		"a certificate authority":                   "",
		"Marker is out of bounds":                   "",
		"time spent in Apply":                       "",
		"discard the keyboard, attend, amend, undo": "",
		"see `go on`, --give-up-room and e2e/cue":   "",
		"the field go_on, [x](room.md), keeper.go":  "",
	} {
		var words []string
		for _, f := range privateWords(text) {
			words = append(words, f.word)
		}
		if got := strings.Join(words, ","); got != want {
			t.Errorf("%q: found %q, want %q", text, got, want)
		}
	}
}

func parseExample(t *testing.T, text string) *source {
	t.Helper()
	set := token.NewFileSet()
	file, err := parser.ParseFile(set, "x.go", text, parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}
	return &source{path: "x.go", folder: ".", file: file, set: set}
}

func TestWords_OnlyProseInStringsIsChecked(t *testing.T) {
	got := checkStrings(parseExample(t, `package x
// A comment may go on.
type card struct{ room int "json:\"room\" cbor:\"card\"" }
var keys = []string{"guarded", "capture.anew"}
var message, title = "no room left", "CARDS"
// tidy: Nova's wording.
var nova = "not enough room"
`))
	want := []string{`x.go:5: "room": say capacity or free space`, `x.go:5: "CARDS": say NIC`}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestWords_OnlyProseInMarkdownIsChecked(t *testing.T) {
	got := checkMarkdown("x.md", "The `room` field.\n```\nno room\n```\nIt starts anew.\n<!-- tidy: a quotation -->\nNo room.\n")
	if want := []string{`x.md:5: "anew": say again, recreate or restart`}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
