package ui

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"
)

func get(h http.Handler, target string, header ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(http.MethodGet, target, nil)
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

// Somebody edits, adds or removes a source file and forgets to build the UI.
func TestDist_IsBuiltFromTheCurrentSources(t *testing.T) {
	root := os.DirFS("../..")
	list, err := os.ReadFile("sources.sha256")
	if err != nil {
		t.Fatal(err)
	}
	listed := map[string]bool{}
	for line := range strings.Lines(string(list)) {
		want, name, _ := strings.Cut(strings.TrimSpace(line), "  ")
		listed[name] = true
		text, err := fs.ReadFile(root, name)
		if err != nil || fmt.Sprintf("%x", sha256.Sum256(text)) != want {
			t.Errorf("%s has changed since the UI was built: run make ui", name)
		}
	}
	for _, dir := range []string{"web/src", "web/public"} {
		err := fs.WalkDir(root, dir, func(name string, d fs.DirEntry, err error) error {
			if err == nil && d.Type().IsRegular() && !strings.HasPrefix(d.Name(), ".") && !listed[name] {
				t.Errorf("%s was added since the UI was built: run make ui", name)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// A browser with an empty cache loads the page and every file that the page names.
func TestFirstLoad_IsAtMost200Kilobytes(t *testing.T) {
	h := Handler()
	page := get(h, Path).Body.String()
	total := get(h, Path, "Accept-Encoding", "gzip").Body.Len()
	files := regexp.MustCompile(`(?:src|href)="([^"]+)"`).FindAllStringSubmatch(page, -1)
	if len(files) < 3 {
		t.Fatalf("the page names no script, style sheet and icon:\n%s", page)
	}
	for _, file := range files {
		w := get(h, file[1], "Accept-Encoding", "gzip")
		if !strings.HasPrefix(file[1], Path) || w.Code != http.StatusOK {
			t.Errorf("%s is not served with the UI: status %d", file[1], w.Code)
		}
		total += w.Body.Len()
	}
	t.Logf("the first load is %d bytes", total)
	if total > 200_000 {
		t.Errorf("the first load is %d bytes compressed: load large parts with import()", total)
	}
}

func TestHandler_ServesEveryFileWithItsTypeAndThePolicy(t *testing.T) {
	h := Handler()
	for name := range h.(*handler).files {
		want, _ := dist.ReadFile(path.Join("dist", name))
		w := get(h, Path+name, "Accept-Encoding", "br, gzip;q=0.5")
		unzipped, err := gzip.NewReader(w.Body)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if got, _ := io.ReadAll(unzipped); !bytes.Equal(got, want) {
			t.Errorf("%s: the compressed body differs from the file", name)
		}
		if got := get(h, Path+name, "Accept-Encoding", "gzip;q=0").Body.Bytes(); !bytes.Equal(got, want) {
			t.Errorf("%s: a client that refuses gzip did not get the file", name)
		}
		csp := w.Header().Get("Content-Security-Policy")
		if w.Header().Get("Content-Type") == "" || !strings.HasPrefix(csp, "default-src 'none'") || strings.Contains(csp, "unsafe") {
			t.Errorf("%s has the headers %v", name, w.Header())
		}
		if again := get(h, Path+name, "Accept-Encoding", "gzip", "If-None-Match", w.Header().Get("ETag")); again.Code != http.StatusNotModified {
			t.Errorf("%s: a cached copy got status %d", name, again.Code)
		}
	}
}

// A user reloads a page of the UI, or a tab from before an upgrade asks for a script that is gone.
func TestHandler_ServesThePageForRoutesButNotForMissingAssets(t *testing.T) {
	h := Handler()
	page := get(h, Path).Body.String()
	for _, route := range []string{"servers/1", "hosts/node1.example.org", "../ui.go"} {
		if w := get(h, Path+route); w.Body.String() != page || w.Header().Get("Cache-Control") != "no-cache" {
			t.Errorf("%s: got status %d with the headers %v", route, w.Code, w.Header())
		}
	}
	if w := get(h, Path+"assets/gone.js"); w.Code != http.StatusNotFound || w.Header().Get("Cache-Control") != "" {
		t.Errorf("a missing script got status %d with the headers %v", w.Code, w.Header())
	}
}
