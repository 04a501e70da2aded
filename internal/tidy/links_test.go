package tidy

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

var (
	codeSpan     = regexp.MustCompile("`[^`]*`")
	markdownLink = regexp.MustCompile(`(?m)(?:\]\(|^\[[^\]^]+\]: +)([^)\s#]+)`)
	// docsPath matches one of our pages or folders, also below /usr/share/doc/kilonova. It does not
	// match the documents of other projects, such as QEMU's docs/interop/qcow2.txt.
	docsPath = regexp.MustCompile(`(?m)(?:^|[^\w/]|\.\./|doc/kilonova/)(docs/[\w/-]+\.md|docs/[\w/-]+/\B)`)
)

// checkLinks returns one message for each file that the text refers to and that is not in tree:
// relative links in Markdown, and paths below docs/ in any other file.
func checkLinks(tree fs.FS, name, text string) []string {
	pattern, dir := docsPath, "."
	if isMarkdown(name) {
		pattern, dir = markdownLink, path.Dir(name)
		text = codeSpan.ReplaceAllStringFunc(codeBlock.ReplaceAllStringFunc(text, blank), blank)
	}
	var out []string
	for _, m := range pattern.FindAllStringSubmatchIndex(text, -1) {
		target := text[m[2]:m[3]]
		if strings.Contains(target, ":") {
			continue // a URL
		}
		if _, err := fs.Stat(tree, path.Join(dir, target)); err != nil {
			out = append(out, fmt.Sprintf("%s:%d: %s", name, strings.Count(text[:m[2]], "\n")+1, target))
		}
	}
	return out
}

func TestLinks_PointToFilesThatExist(t *testing.T) {
	var problems []string
	for name, text := range textFiles(t, func(name string) bool {
		if name == "internal/tidy/links_test.go" {
			return false // its examples are broken on purpose
		}
		return isMarkdown(name) || strings.HasSuffix(name, ".go") || name == "Makefile" || name == "e2e/targets.mk" ||
			below(name, "scripts") || below(name, "packaging") || below(name, ".ci")
	}) {
		problems = append(problems, checkLinks(os.DirFS("."), name, text)...)
	}
	reportAll(t, problems, "These files do not exist. Correct the reference.")
}

func TestLinks_BrokenOnesAreFound(t *testing.T) {
	tree := fstest.MapFS{"README.md": {}, "docs/design/leases.md": {}}
	for _, c := range []struct {
		name, text string
		want       []string
	}{
		{"docs/a.md", "[a](../README.md#run) [b](design/) [c](#top) [d](https://example.org/x.md) `[e](f)`", nil},
		{"docs/a.md", "[a](README.md)\n\n[b]: gone.md", []string{"docs/a.md:1: README.md", "docs/a.md:3: gone.md"}},
		{"a.go", "// See docs/design/leases.md, docs/design/ and QEMU's docs/interop/qcow2.txt.", nil},
		{"a.go", "// See docs/gone.md.\n\"docs/old/\"", []string{"a.go:1: docs/gone.md", "a.go:2: docs/old/"}},
		{"unit", "Documentation=file:/usr/share/doc/kilonova/docs/gone.md", []string{"unit:1: docs/gone.md"}},
	} {
		if got := checkLinks(tree, c.name, c.text); !slices.Equal(got, c.want) {
			t.Errorf("%q: got %q, want %q", c.text, got, c.want)
		}
	}
}
