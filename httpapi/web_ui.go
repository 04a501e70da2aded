package httpapi

import (
	"io/fs"
	"net/http"
	"strings"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/httpapi/ui"
)

// mountUI serves the web UI and the manual.
func mountUI(r chi.Router, pages fs.FS) {
	files := ui.WithManual(ui.Handler(), pages)
	r.Method(http.MethodGet, ui.Path+"*", files)
	r.Method(http.MethodHead, ui.Path+"*", files)
	r.Get(strings.TrimSuffix(ui.Path, "/"), redirectToUI)
}

func redirectToUI(w http.ResponseWriter, r *http.Request) {
	http.Redirect(w, r, ui.Path, http.StatusFound)
}

// browsersToUI sends a person who opens the node's address to the UI, and everybody else to next.
// Only browsers send Sec-Fetch-Dest; some HTTP libraries also ask for HTML by default.
func browsersToUI(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Sec-Fetch-Dest") == "document" {
			redirectToUI(w, r)
			return
		}
		next(w, r)
	}
}
