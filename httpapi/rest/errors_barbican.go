package rest

import (
	"cmp"
	"net/http"
)

// BarbicanErrors is the error shape of the key manager service:
// {"code": 404, "title": "Not Found", "description": ...}.
var BarbicanErrors Errors = barbicanErrors{}

type barbicanErrors struct{}

// Fail replies as Barbican does.
func (barbicanErrors) Fail(w http.ResponseWriter, r *http.Request, err error) {
	f := fail(w, r, err, nil)
	if f.status == http.StatusUnauthorized {
		replyUnauthorized(w)
		return
	}
	Reply(w, f.status, map[string]any{
		"code": f.status, "title": http.StatusText(f.status), "description": cmp.Or(f.message, "An internal error occurred."),
	})
}
