package rest

import (
	"io"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// recheckTransferEvery is how often the login of a download or an upload is checked.
const recheckTransferEvery = time.Second

var errLoginEnded = cluster.Errorf(cluster.Unauthorized, "The login of this request has ended or has lost a role.")

// transferGuard ends a transfer whose login no longer gives the roles that it began with. The expiry of
// the token ends none. It is safe for concurrent use.
type transferGuard struct {
	backend Backend
	caller  *Caller
	began   time.Time
	checked atomic.Int64 // a time.Duration after began
	ended   atomic.Bool
}

func (g *transferGuard) check() error {
	if age := time.Since(g.began); age-time.Duration(g.checked.Load()) >= recheckTransferEvery {
		g.checked.Store(int64(age))
		view := g.backend.Local()
		a, err := view.CheckLogin(g.caller.Login, max(cluster.At(time.Now()), view.Time()))
		lost := func(had *cluster.Role) bool {
			return !slices.ContainsFunc(a.Roles, func(r *cluster.Role) bool { return r.ID == had.ID })
		}
		if err != nil || slices.ContainsFunc(g.caller.Roles, lost) {
			g.ended.Store(true)
		}
	}
	if g.ended.Load() {
		return errLoginEnded
	}
	return nil
}

// serveWhileLoggedIn serves a request, and cuts off its body, or the response to a GET, when the
// caller's login ends. The response to a change is never cut off: the change may be what ended the login.
func serveWhileLoggedIn(w http.ResponseWriter, r *http.Request, b Backend, caller *Caller, next http.Handler) {
	g := &transferGuard{backend: b, caller: caller, began: time.Now()}
	switch {
	case caller.Login == nil:
	case r.Method == http.MethodGet:
		next.ServeHTTP(&guardedWriter{w, g}, r)
		if g.ended.Load() {
			panic(http.ErrAbortHandler) // Closing the connection tells the client that this is not the end.
		}
		return
	case r.ContentLength != 0:
		r.Body = &guardedBody{r.Body, g}
	}
	next.ServeHTTP(w, r)
}

type guardedWriter struct {
	http.ResponseWriter
	guard *transferGuard
}

// Write fails once the login has ended.
func (w *guardedWriter) Write(b []byte) (int, error) {
	if err := w.guard.check(); err != nil {
		return 0, err
	}
	return w.ResponseWriter.Write(b)
}

// Unwrap lets http.ResponseController reach the connection.
func (w *guardedWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

type guardedBody struct {
	io.ReadCloser
	guard *transferGuard
}

// Read checks after it has waited, so that it drops what arrives once the login has ended.
func (b *guardedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if ended := b.guard.check(); ended != nil {
		return 0, ended
	}
	return n, err
}
