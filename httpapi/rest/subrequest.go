package rest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// rootKey marks the context of a request that is made for root on the local socket. Only Subrequest sets it.
type rootKey struct{}

func isRoots(r *http.Request) bool { return r.Context().Value(rootKey{}) != nil }

// rootCaller is root as the services that need a token see it: an administrator of the system without a user's ID.
func rootCaller(r *http.Request) *Caller {
	x := exchangeOf(r)
	x.caller = &Caller{User: &cluster.User{Name: localUser}, System: true, Roles: []*cluster.Role{{Name: cluster.RoleAdmin}}, RequestID: x.requestID}
	return x.caller
}

// Subrequest has h serve a request of its own, as if the sender of r had sent it too: with the same
// token, or as root if r came over the local socket. It asks for the latest microversion, and runs
// to its end even if the sender of r has gone. body and reply are JSON, and may be nil. A refusal
// is returned as an *HTTPError.
func Subrequest(r *http.Request, h http.Handler, method, path string, body, reply any) error {
	ctx := context.Background() // The values of r's context belong to r alone.
	if exchangeOf(r).audit.local {
		ctx = context.WithValue(ctx, rootKey{}, true)
	}
	var text []byte
	var err error
	if body != nil {
		if text, err = json.Marshal(body); err != nil {
			return err
		}
	}
	sub, err := http.NewRequestWithContext(ctx, method, path, bytes.NewReader(text))
	if err != nil {
		return err
	}
	service, _, _ := strings.Cut(path[1:], "/")
	sub.Host, sub.RemoteAddr = r.Host, r.RemoteAddr
	sub.Header.Set(TokenHeader, r.Header.Get(TokenHeader))
	sub.Header.Set(RequestIDHeader, RequestIDOf(r))
	sub.Header.Set("Content-Type", "application/json")
	sub.Header.Set("OpenStack-API-Version", service+" latest")
	w := &bufferedReply{header: http.Header{}}
	if h.ServeHTTP(w, sub); w.status >= http.StatusMultipleChoices {
		return w.refusal()
	}
	if reply == nil {
		return nil
	}
	return json.Unmarshal(w.Bytes(), reply)
}

// refusal returns the error that a reply stands for, with its cause and its advice.
func (w *bufferedReply) refusal() *HTTPError {
	var advice Advice
	_ = json.Unmarshal([]byte(w.header.Get(AdviceHeader)), &advice) // Many refusals have none.
	e := &HTTPError{
		Status: w.status, Message: cmp.Or(messageIn(w.Bytes()), http.StatusText(w.status)),
		Cause: cluster.Cause(w.header.Get(causeHeader)), Advice: cluster.Advice{Plain: advice.Text}, Remedy: advice.Remedy,
	}
	if r := advice.Remedy; r != nil && len(r.Objects) > 0 {
		e.Advice.Remedy, e.Advice.Target = r.Action, r.Objects[0].ID
	}
	return e
}

// messageIn returns the message of an error in the shape of any service, or "".
func messageIn(body []byte) string {
	var fields map[string]any
	_ = json.Unmarshal(body, &fields) // Anything else has no message.
	for key, value := range fields {
		if fault, ok := value.(map[string]any); ok {
			value = fault["message"]
		} else if key != "faultstring" && key != "description" {
			continue
		}
		if text, ok := value.(string); ok {
			return text
		}
	}
	return ""
}

// bufferedReply is an http.ResponseWriter that keeps the reply in memory.
type bufferedReply struct {
	bytes.Buffer
	header http.Header
	status int
}

// Header returns the reply's header.
func (w *bufferedReply) Header() http.Header { return w.header }

// WriteHeader notes the status.
func (w *bufferedReply) WriteHeader(status int) { w.status = status }
