package ui

import (
	"encoding/json"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// shippedPages returns the files that package main embeds.
func shippedPages(t *testing.T) fstest.MapFS {
	root, pages := os.DirFS("../.."), fstest.MapFS{}
	for _, pattern := range []string{"*.md", "docs/*.*", "docs/*/*.*"} {
		names, _ := fs.Glob(root, pattern)
		for _, name := range names {
			data, err := fs.ReadFile(root, name)
			if err != nil {
				t.Fatal(err)
			}
			pages[name] = &fstest.MapFile{Data: data}
		}
	}
	return pages
}

func fetchManual(h http.Handler, path string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
	return w
}

// leadsSomewhere reports whether a link leaves the manual, or reaches a page and its heading.
func leadsSomewhere(h http.Handler, from, link string) bool {
	to, err := (&url.URL{Path: from}).Parse(link)
	if err != nil || to.IsAbs() || !strings.HasPrefix(to.Path, manualPath) {
		return err == nil
	}
	w := fetchManual(h, to.Path)
	return w.Code == http.StatusOK && (to.Fragment == "" || strings.Contains(w.Body.String(), ` id="`+to.Fragment+`"`))
}

// Every link from the UI's sources, from the search and between pages leads to a page and a heading.
func TestManual_AllLinksResolve(t *testing.T) {
	pages := shippedPages(t)
	h := WithManual(Handler(), pages)
	check := func(from, link string) {
		if !leadsSomewhere(h, from, link) {
			t.Errorf("%s links to %s, which does not exist", from, link)
		}
	}
	reference := regexp.MustCompile(`<(?:a|img) [^>]*?(?:href|src)="([^"]+)"`)
	for name := range pages {
		if strings.HasSuffix(name, ".md") {
			check(manualPath, name)
			for _, m := range reference.FindAllStringSubmatch(fetchManual(h, manualPath+name).Body.String(), -1) {
				check(manualPath+name, m[1])
			}
		}
	}
	var headings []struct{ Link string }
	if err := json.Unmarshal(fetchManual(h, manualPath+headingsFile).Body.Bytes(), &headings); err != nil || len(headings) < 100 {
		t.Errorf("the search has %d headings: %v", len(headings), err)
	}
	for _, heading := range headings {
		check(manualPath, heading.Link)
	}

	sources, quoted, links := os.DirFS("../../web/src"), regexp.MustCompile(`"([\w/-]+\.md(?:#[\w-]+)?)"`), 0
	err := fs.WalkDir(sources, ".", func(name string, _ fs.DirEntry, err error) error {
		text, _ := fs.ReadFile(sources, name) // A folder has none.
		for _, m := range quoted.FindAllSubmatch(text, -1) {
			links++
			check(manualPath+"docs/", string(m[1]))
		}
		return err
	})
	if err != nil || links < 20 {
		t.Errorf("the UI has %d links to the manual: %v", links, err)
	}
}

func TestManual_NamesItsRelease(t *testing.T) {
	h := WithManual(Handler(), fstest.MapFS{
		"guide/a.md":   {Data: []byte("# A\n")},
		"CHANGELOG.md": {Data: []byte("# Changelog\n\n## 1.2.0 (unreleased)\n\n### Added\n\n## 1.1.0\n")},
	})
	want := `<a href="` + manualPath + `CHANGELOG.md">Version 1.2.0 (unreleased)</a>`
	if body := fetchManual(h, manualPath+"guide/a.md").Body.String(); !strings.Contains(body, want) {
		t.Errorf("the page lacks %s:\n%s", want, body)
	}
}

func TestManual_ObeysThePolicy(t *testing.T) {
	h := WithManual(Handler(), fstest.MapFS{"guide/a.md": {Data: []byte(
		"# A `b_c` & <d>\n\n<script>alert(1)</script>\n\n[code](../main.go) [bad](javascript:alert(1))\n\n| n |\n|--:|\n| 1 |\n\n## Twice\n## Twice\n",
	)}})
	w := fetchManual(h, manualPath+"guide/a.md")
	body := w.Body.String()
	if got := w.Header().Get("Content-Security-Policy"); got == "" || got != fetchManual(h, Path).Header().Get("Content-Security-Policy") {
		t.Errorf("the policy is %q", got)
	}
	for text, want := range map[string]bool{
		`id="a-b_c--"`: true, `id="twice-1"`: true, `<td align="right">`: true, "<p>code ": true, "alert": false, "style=": false, "main.go": false,
	} {
		if strings.Contains(body, text) != want {
			t.Errorf("the page has %q: %t, want %t\n%s", text, !want, want, body)
		}
	}
	for path, want := range map[string]int{"/ui/manual": http.StatusFound, manualPath: http.StatusFound, manualPath + "../go.mod": http.StatusNotFound, manualPath + "guide": http.StatusNotFound} {
		if got := fetchManual(h, path).Code; got != want {
			t.Errorf("%s has the status %d, want %d", path, got, want)
		}
	}
}

// The search finds words in paragraphs, tables and code, under the heading that they follow.
func TestManual_IndexesTheTextOfEachSection(t *testing.T) {
	h := WithManual(Handler(), fstest.MapFS{"a.md": {Data: []byte(
		"# Pools\n\nOne **bold**\n[line](a.md).\n\n<!-- hidden -->\n\n## Add `one`\n\n| a | b |\n|---|---|\n| c | `d` |\n\n```\npool add\n```\n## Empty\n",
	)}})
	type section struct{ Title, Page, Link, Text string }
	var got []section
	err := json.Unmarshal(fetchManual(h, manualPath+sectionsFile).Body.Bytes(), &got)
	want := []section{
		{"Pools", "Pools", "a.md#pools", "One bold line."},
		{"Add one", "Pools", "a.md#add-one", "a b c d pool add"},
		{"Empty", "Pools", "a.md#empty", ""},
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q (%v), want %q", got, err, want)
	}
}
