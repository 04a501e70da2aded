package cloud

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// Request is one call of the API.
type Request struct {
	Method string // "": GET
	Path   string // from the root, with its query
	Header map[string]string
	Body   any    // encoded as JSON; []byte and io.Reader are sent as they are; nil: nothing
	Token  string // "": the administrator's

	Timeout time.Duration // 0: a minute
}

// Answer is what a node replied.
type Answer struct {
	Method, URL string
	Status      int
	Header      http.Header
	Body        []byte // at most 16 MiB of it, and 1 MiB of a refusal
}

// Want returns an error with the whole answer unless its status is one of those.
func (a Answer) Want(status ...int) error {
	for _, s := range status {
		if a.Status == s {
			return nil
		}
	}
	return fmt.Errorf("%s %s: status %d, want %d: %.500s", a.Method, a.URL, a.Status, status, a.Body)
}

// Into decodes the body.
func (a Answer) Into(v any) error {
	if err := json.Unmarshal(a.Body, v); err != nil {
		return fmt.Errorf("read answer of %s %s: %w: %.500s", a.Method, a.URL, err, a.Body)
	}
	return nil
}

// Ask sends a request to one node, once, and returns whatever it answers; an error means that there was no answer.
func (c *Cloud) Ask(ctx context.Context, via *Node, r Request) (Answer, error) {
	mine := r.Token == ""
	if mine {
		token, err := c.Login(ctx, via)
		if err != nil {
			return Answer{}, err
		}
		r.Token = token
	}
	a, err := c.clients.send(ctx, via.URL(), r)
	if err == nil && a.Status == http.StatusUnauthorized && mine {
		c.clients.forget(r.Token)
	}
	return a, err
}

// Get reads a JSON resource of one node's API as the administrator.
func (c *Cloud) Get(ctx context.Context, via *Node, path string, into any) error {
	return c.Do(ctx, via, Request{Path: path}, into, http.StatusOK)
}

// Do sends a request that has to succeed with one of the given statuses, and decodes the answer unless into is nil. While the node answers that
// it does not know, as it does for want of a leader, it is asked again, as every client has to: a change under the same Idempotency-Key.
func (c *Cloud) Do(ctx context.Context, via *Node, r Request, into any, status ...int) error {
	a, err := c.Insist(ctx, via, r, status...)
	if err != nil {
		return err
	}
	if err := a.Want(status...); err != nil || into == nil {
		return err
	}
	return a.Into(into)
}

const (
	insistLimit = time.Minute // many times what an election takes
	insistPause = 250 * time.Millisecond
)

// Insist asks again while the answer leaves open what was done, unless that is wanted, and returns the last answer.
func (c *Cloud) Insist(ctx context.Context, via *Node, r Request, wanted ...int) (Answer, error) {
	r = r.keyed()
	_, once := r.Body.(io.Reader)
	for deadline := time.Now().Add(insistLimit); ; {
		a, err := c.Ask(ctx, via, r)
		open := client.HasStatus(err, openStatuses...) || // The login was answered so.
			err == nil && slices.Contains(openStatuses, a.Status) && !slices.Contains(wanted, a.Status)
		if !open || once || time.Now().After(deadline) {
			return a, err
		}
		select {
		case <-ctx.Done():
			return a, err
		case <-time.After(insistPause):
		}
	}
}

// keyed is the request with an Idempotency-Key, if it may change something and has none.
func (r Request) keyed() Request {
	const key = "Idempotency-Key"
	if r.Method == "" || r.Method == http.MethodGet || r.Header[key] != "" {
		return r
	}
	r.Header = maps.Clone(r.Header)
	if r.Header == nil {
		r.Header = map[string]string{}
	}
	r.Header[key] = rand.Text()
	return r
}

// openStatuses say that the node does not know, or not what became of the request.
var openStatuses = []int{http.StatusServiceUnavailable, http.StatusGatewayTimeout}

// Login returns a token of the administrator, made by the given node or an earlier one.
func (c *Cloud) Login(ctx context.Context, via *Node) (string, error) {
	return c.clients.login(ctx, via.URL())
}

// send sends a request to the node at base.
func (c *clients) send(ctx context.Context, base string, r Request) (Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(r.Timeout, requestTimeout))
	defer cancel()
	if raw, ok := r.Body.([]byte); ok {
		r.Body = clusterapi.Bytes(raw)
	}
	headers := []string{"X-Auth-Token", r.Token}
	if r.Body != nil {
		headers = append(headers, "Content-Type", "application/json")
	}
	for name, value := range r.Header {
		headers = append(headers, name, value)
	}
	a, conn := Answer{Method: cmp.Or(r.Method, http.MethodGet), URL: base + r.Path}, client.Conn{Base: base, HTTP: c.http}
	res, err := conn.Open(ctx, a.Method, r.Path, r.Body, headers...)
	if refusal, ok := errors.AsType[*client.Error](err); ok {
		a.Status, a.Header, a.Body = refusal.Status, refusal.Header, refusal.Body
		return a, nil
	}
	if err != nil {
		return Answer{}, fmt.Errorf("%s %s: %w", a.Method, a.URL, err)
	}
	defer res.Body.Close()
	a.Status, a.Header = res.StatusCode, res.Header
	if a.Body, err = io.ReadAll(io.LimitReader(res.Body, maxAnswer)); err != nil {
		return Answer{}, fmt.Errorf("read answer of %s: %w", a.URL, err)
	}
	return a, nil
}
