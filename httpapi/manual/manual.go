package manual

import (
	"bytes"
	_ "embed"
	"fmt"
	"html"
	"io/fs"
	"net/url"
	"path"
	"strings"
	"unicode"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/text"
)

// Contents is the page that lists the others.
const Contents = "docs/operations/README.md"

// A Heading is a place in the manual that a link can point to.
type Heading struct {
	Title string `json:"title"`
	Page  string `json:"page"` // the title of its page
	Link  string `json:"link"` // the page's path and the anchor
}

// A Section is a heading with the plain text up to the next one.
type Section struct {
	Heading
	Text string `json:"text"`
}

// A Page is a rendered Markdown file.
type Page struct {
	HTML     []byte
	Headings []Heading // the first is the title
	Sections []Section
}

var (
	//go:embed page.html
	layout string

	markdown = goldmark.New(goldmark.WithExtensions(
		extension.NewTable(extension.WithTableCellAlignMethod(extension.TableCellAlignAttribute)), // The policy forbids a style attribute.
	))
)

// Render renders the page with a name. root is the URL path below which the pages are served.
func Render(pages fs.FS, name, root string) (Page, error) {
	source, err := fs.ReadFile(pages, name)
	if err != nil {
		return Page{}, err
	}
	doc := markdown.Parser().Parse(text.NewReader(source))
	headings := anchorHeadings(doc, source, name)
	for _, link := range nodesOf[*ast.Link](doc) {
		if !resolves(pages, name, string(link.Destination)) {
			unwrap(link)
		}
	}
	for _, raw := range nodesOf[*ast.HTMLBlock](doc) {
		raw.Parent().RemoveChild(raw.Parent(), raw)
	}
	var body bytes.Buffer
	if err := markdown.Renderer().Render(&body, source, doc); err != nil {
		return Page{}, fmt.Errorf("render %s: %w", name, err)
	}
	title := name
	if len(headings) > 0 {
		title = headings[0].Title
	}
	// A wide block scrolls, so the keyboard must be able to reach it.
	main := strings.NewReplacer("<pre>", `<pre tabindex="0">`, "<table>", `<table tabindex="0">`).Replace(body.String())
	root = html.EscapeString(root)
	version := ""
	if release := releaseOf(pages); release != "" {
		version = fmt.Sprintf(`<a href="%sCHANGELOG.md">Version %s</a>`, root, html.EscapeString(release))
	}
	// This is no html/template, because that makes the linker keep every exported method of the program.
	page := strings.NewReplacer("{{.Title}}", html.EscapeString(title), "{{.Root}}", root, "{{.Contents}}", Contents,
		"{{.Version}}", version, "{{.Body}}", main).Replace(layout)
	return Page{[]byte(page), headings, sectionsOf(doc, source, headings)}, nil
}

// releaseOf returns the release that the pages describe, which is the changelog's first, or "".
func releaseOf(pages fs.FS) string {
	changelog, _ := fs.ReadFile(pages, "CHANGELOG.md") // Pages without one get no label.
	_, rest, _ := bytes.Cut(changelog, []byte("\n## "))
	release, _, _ := bytes.Cut(rest, []byte("\n"))
	return string(release)
}

// nodesOf returns the nodes of one type, in the order of the text.
func nodesOf[T ast.Node](root ast.Node) (found []T) {
	_ = ast.Walk(root, func(n ast.Node, entering bool) (ast.WalkStatus, error) {
		if match, ok := n.(T); ok && entering {
			found = append(found, match)
		}
		return ast.WalkContinue, nil
	})
	return found
}

// anchorHeadings gives each heading the ID that GitHub would, and returns them.
func anchorHeadings(doc ast.Node, source []byte, name string) (headings []Heading) {
	seen := map[string]int{}
	for _, h := range nodesOf[*ast.Heading](doc) {
		var words strings.Builder
		for _, t := range nodesOf[*ast.Text](h) {
			words.Write(t.Value(source))
		}
		title := words.String()
		id := strings.Map(anchorRune, title)
		if seen[id]++; seen[id] > 1 {
			id = fmt.Sprintf("%s-%d", id, seen[id]-1)
		}
		h.SetAttributeString("id", []byte(id))
		headings = append(headings, Heading{Title: title, Link: name + "#" + id})
		headings[len(headings)-1].Page = headings[0].Title
	}
	return headings
}

// sectionsOf gives each of the document's headings its text, including that of tables and code.
func sectionsOf(doc ast.Node, source []byte, headings []Heading) (sections []Section) {
	var words strings.Builder
	end := func() {
		if len(sections) > 0 {
			sections[len(sections)-1].Text = strings.Join(strings.Fields(words.String()), " ")
		}
		words.Reset()
	}
	_ = ast.Walk(doc, func(n ast.Node, entering bool) (ast.WalkStatus, error) {
		if !entering {
			return ast.WalkContinue, nil
		}
		if n.Type() == ast.TypeBlock {
			words.WriteByte(' ')
		}
		switch n := n.(type) {
		case *ast.Heading:
			end()
			sections = append(sections, Section{Heading: headings[len(sections)]})
			return ast.WalkSkipChildren, nil
		case *ast.FencedCodeBlock, *ast.CodeBlock:
			words.Write(n.Lines().Value(source))
		case *ast.Text:
			if words.Write(n.Value(source)); n.SoftLineBreak() || n.HardLineBreak() {
				words.WriteByte(' ')
			}
		}
		return ast.WalkContinue, nil
	})
	end()
	return sections
}

func anchorRune(r rune) rune {
	switch {
	case r == ' ':
		return '-'
	case r == '-' || r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r):
		return unicode.ToLower(r)
	}
	return -1
}

// resolves reports whether a link on a page leads to another site or to one of the files.
func resolves(pages fs.FS, name, destination string) bool {
	u, err := url.Parse(destination)
	if err != nil || u.IsAbs() || u.Path == "" {
		return err == nil
	}
	info, err := fs.Stat(pages, path.Join(path.Dir(name), u.Path))
	return err == nil && !info.IsDir()
}

// unwrap replaces a node with its children.
func unwrap(n ast.Node) {
	parent := n.Parent()
	for n.HasChildren() {
		parent.InsertBefore(parent, n, n.FirstChild())
	}
	parent.RemoveChild(parent, n)
}
