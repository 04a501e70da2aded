package rest

import "net/http"

// OctaviaErrors is the error shape of the load balancer service:
// {"faultcode": "Client", "faultstring": ..., "debuginfo": null}.
var OctaviaErrors Errors = octaviaErrors{}

type octaviaErrors struct{}

// Fail replies as Octavia does.
func (octaviaErrors) Fail(w http.ResponseWriter, r *http.Request, err error) {
	f := fail(w, r, err, nil)
	if f.status == http.StatusUnauthorized {
		replyUnauthorized(w)
		return
	}
	if f.message == "" {
		f.message = "An internal error occurred. Please report it with the request ID " + RequestIDOf(r) + "."
	}
	culprit := "Client"
	if f.status >= http.StatusInternalServerError {
		culprit = "Server"
	}
	Reply(w, f.status, map[string]any{"faultcode": culprit, "faultstring": f.message, "debuginfo": nil})
}
