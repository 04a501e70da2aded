package ui

import (
	"encoding/json"
	"io/fs"
	"net/http"
	"path"
	"strings"
	"sync"

	"github.com/kilonova/kilonova/httpapi/manual"
)

const (
	manualPath = Path + "manual/"

	// headingsFile lists the headings of the pages for users, which the UI's search reads.
	headingsFile = "headings.json"

	// sectionsFile has the text of all pages, which the manual's own search reads.
	sectionsFile = "sections.json"
)

// manualTypes are the content types of the manual's files. Others are not served.
var manualTypes = map[string]string{
	".json": "application/json",
	".md":   contentTypes[".html"],
	".png":  "image/png",
	".yaml": contentTypes[".txt"],
}

// WithManual serves Markdown pages and their pictures below /ui/manual/, and passes other requests
// to next. Like the UI's files, they need neither a login nor a quorum. pages may be nil.
func WithManual(next http.Handler, pages fs.FS) http.Handler {
	files := manualFiles(pages)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name, below := strings.CutPrefix(r.URL.Path, manualPath)
		if !below && r.URL.Path+"/" != manualPath {
			next.ServeHTTP(w, r)
			return
		}
		setPolicy(w.Header())
		switch {
		case !below || name == "":
			http.Redirect(w, r, manualPath+manual.Contents, http.StatusFound)
		case files[name] == nil:
			http.Error(w, "The manual has no such page.", http.StatusNotFound)
		default:
			w.Header().Set("Cache-Control", "no-cache")
			files[name]().serve(w, r, manualTypes[path.Ext(name)])
		}
	})
}

// manualFiles returns the files by name. Each is rendered and compressed on first use. The pages are
// embedded, so reading them cannot fail, and a test renders each.
func manualFiles(pages fs.FS) map[string]func() file {
	files := map[string]func() file{}
	if pages == nil {
		return files
	}
	var searched, all []string
	_ = fs.WalkDir(pages, ".", func(name string, _ fs.DirEntry, _ error) error {
		switch ext := path.Ext(name); {
		case ext == ".md":
			files[name] = sync.OnceValue(func() file {
				page, _ := manual.Render(pages, name, manualPath)
				return newFile(page.HTML)
			})
			all = append(all, name)
			if strings.HasPrefix(name, "docs/operations/") || name == "docs/troubleshooting.md" || name == "docs/concepts.md" {
				searched = append(searched, name)
			}
		case manualTypes[ext] != "":
			files[name] = sync.OnceValue(func() file { return load(pages, name) })
		}
		return nil
	})
	files[headingsFile] = indexOf(pages, searched, func(p manual.Page) []manual.Heading { return p.Headings })
	files[sectionsFile] = indexOf(pages, all, func(p manual.Page) []manual.Section { return p.Sections })
	return files
}

// indexOf returns a JSON file that lists the entries of the named pages.
func indexOf[T any](pages fs.FS, names []string, entries func(manual.Page) []T) func() file {
	return sync.OnceValue(func() file {
		all := []T{}
		for _, name := range names {
			page, _ := manual.Render(pages, name, manualPath)
			all = append(all, entries(page)...)
		}
		body, _ := json.Marshal(all)
		return newFile(body)
	})
}
