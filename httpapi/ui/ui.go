// Package ui serves the web UI's files, which are built from the folder web and embedded here.
//
// The files are the same for everybody and need no login: the UI gets all its data from the public
// API. Every response carries the content security policy in policy.txt. "make ui" rebuilds dist and
// sources.sha256, and a test fails when they are older than the sources.
//
// The handler is safe for concurrent use.
package ui

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Path is where the UI is served.
const Path = "/ui/"

const (
	indexPage = "index.html"

	// assets holds the files whose names contain a hash of their contents.
	assets = "assets/"
)

var (
	//go:embed dist
	dist embed.FS

	//go:embed policy.txt
	policy string
)

// contentTypes does not come from the mime package, whose answers depend on the host's files.
var contentTypes = map[string]string{
	".css":  "text/css; charset=utf-8",
	".html": "text/html; charset=utf-8",
	".js":   "text/javascript; charset=utf-8",
	".svg":  "image/svg+xml",
	".txt":  "text/plain; charset=utf-8",
}

// file is a response body in both encodings.
type file struct {
	plain, gzipped []byte
	hash           string
}

type handler struct {
	files map[string]func() file // each is read and compressed on first use
}

// Handler serves the requests whose path begins with Path. A path that names no file is one of the
// UI's own pages, and gets index.html.
func Handler() http.Handler {
	h := &handler{files: map[string]func() file{}}
	// The embedded files cannot fail to be read.
	_ = fs.WalkDir(dist, "dist", func(name string, d fs.DirEntry, _ error) error {
		if !d.IsDir() {
			h.files[strings.TrimPrefix(name, "dist/")] = sync.OnceValue(func() file { return load(dist, name) })
		}
		return nil
	})
	return h
}

func load(from fs.FS, name string) file {
	plain, _ := fs.ReadFile(from, name)
	return newFile(plain)
}

func newFile(plain []byte) file {
	var gzipped bytes.Buffer
	w, _ := gzip.NewWriterLevel(&gzipped, gzip.BestCompression)
	_, _ = w.Write(plain) // A bytes.Buffer takes everything.
	_ = w.Close()
	return file{plain: plain, gzipped: gzipped.Bytes(), hash: fmt.Sprintf("%.16x", sha256.Sum256(plain))}
}

// ServeHTTP serves one file.
func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	header := w.Header()
	setPolicy(header)
	name := strings.TrimPrefix(r.URL.Path, Path)
	hashed := strings.HasPrefix(name, assets)
	if h.files[name] == nil {
		if hashed {
			http.NotFound(w, r)
			return
		}
		name = indexPage
	}
	header.Set("Cache-Control", "no-cache")
	if hashed {
		header.Set("Cache-Control", "public, max-age=31536000, immutable")
	}
	h.files[name]().serve(w, r, contentTypes[path.Ext(name)])
}

func setPolicy(header http.Header) {
	header.Set("Content-Security-Policy", strings.Join(strings.Fields(policy), " "))
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Referrer-Policy", "no-referrer")
}

func (f file) serve(w http.ResponseWriter, r *http.Request, contentType string) {
	header := w.Header()
	body, tag := f.plain, f.hash
	if acceptsGzip(r) && r.Header.Get("Range") == "" {
		body, tag = f.gzipped, tag+"-gzip"
		header.Set("Content-Encoding", "gzip")
	}
	header.Set("Content-Type", contentType)
	header.Set("Vary", "Accept-Encoding")
	header.Set("ETag", strconv.Quote(tag))
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(body))
}

func acceptsGzip(r *http.Request) bool {
	for coding := range strings.SplitSeq(r.Header.Get("Accept-Encoding"), ",") {
		name, weight, weighted := strings.Cut(strings.ReplaceAll(coding, " ", ""), ";q=")
		if strings.EqualFold(name, "gzip") {
			return !weighted || strings.Trim(weight, "0.") != ""
		}
	}
	return false
}
