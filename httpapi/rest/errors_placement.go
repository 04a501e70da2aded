package rest

import (
	"cmp"
	"net/http"
)

// PlacementErrors is the error shape of the Placement service:
// {"errors": [{"status": 404, "title": "Not Found", "detail": ..., "code": ..., "request_id": ...}]}.
var PlacementErrors Errors = placementErrors{}

type placementErrors struct{}

// Fail replies as Placement does.
func (placementErrors) Fail(w http.ResponseWriter, r *http.Request, err error) {
	f := fail(w, r, err, nil)
	if f.status == http.StatusUnauthorized {
		replyUnauthorized(w)
		return
	}
	Reply(w, f.status, map[string][]map[string]any{"errors": {{
		"status": f.status, "title": http.StatusText(f.status), "detail": cmp.Or(f.message, "An internal error occurred."),
		"code": "placement.undefined_code", "request_id": RequestIDOf(r),
	}}})
}
