package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kilonova/kilonova/internal/terminal"
)

// A request that makes no progress for stallTime is only slow if its node answers a probe within
// probeTimeout. A request that cannot be repeated gives its node longer.
const (
	stallTime        = time.Second
	probeTimeout     = 1500 * time.Millisecond
	slowProbeTimeout = 15 * time.Second
)

// maxRepeatedBytes limits the body of a request that goes to another node after the first one has failed
// with it. A larger one may be why that node failed, and must not end the quorum.
const maxRepeatedBytes = 1 << 20

// failoverTransport sends a request to another node when the current one refuses the connection,
// stops responding or has no quorum. It abandons a node only for one that responds, so it never
// ends a request that had nowhere else to go.
//
// It belongs below retryTransport, which gives each write its idempotency key. The cluster then
// applies a write once, however many nodes receive it.
type failoverTransport struct {
	nodes *nodeSet
	notes io.Writer
}

// CloseIdleConnections closes the connections to all nodes.
func (t *failoverTransport) CloseIdleConnections() { t.nodes.close() }

// RoundTrip tries each node at most once.
func (t *failoverTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	if !t.nodes.serves(req.URL.Host) {
		return t.nodes.direct.RoundTrip(req)
	}
	var tried []string
	uncertain := false // a node may have applied the write without answering
	for {
		a := &attempt{transport: t, route: t.nodes.current()}
		tried = append(tried, a.route.Address)
		a.tried = tried
		res, err := a.send(req)
		if err == nil && res.StatusCode != http.StatusServiceUnavailable {
			if uncertain && res.StatusCode >= http.StatusBadRequest {
				terminal.PrintLine(t.notes, "A node failed after it received this request. The request may have succeeded there, which would explain the error below.")
			}
			return res, nil
		}
		if req.Context().Err() != nil {
			return res, err
		}
		uncertain = uncertain || a.sent.Load() && !isRead(req) && !isLogin(req)
		again, repeatable := rewound(req)
		repeatable = repeatable && !(err != nil && a.sent.Load() && req.ContentLength > maxRepeatedBytes)
		if !repeatable || !a.moved.Load() && !t.leave(req.Context(), a.route, tried, err != nil) {
			if err != nil && uncertain {
				terminal.PrintLine(t.notes, "A node failed after it received this request, so the outcome is unknown.")
			}
			return res, err
		}
		if res != nil {
			drain(res.Body)
		}
		req = again
	}
}

// leave switches to a node that has not been tried, and reports whether it found one. If the old
// node is down, even a node without a quorum is better, since an election may be under way.
func (t *failoverTransport) leave(ctx context.Context, old route, tried []string, down bool) bool {
	next, found := t.nodes.find(ctx, tried, !down)
	if found {
		t.nodes.use(next)
		terminal.PrintLine(t.notes, "The node at %s is unavailable. Continuing with %s.", old.Address, next.Address)
	}
	return found
}

// attempt is one request to one node.
type attempt struct {
	transport *failoverTransport
	route     route
	tried     []string

	sent     atomic.Bool // the node may have received the request
	progress atomic.Bool // a body has moved since the last check
	moved    atomic.Bool // the node stopped responding, and another one is in use
}

// send watches the node until the response has been read. It reads a JSON response at once, so
// that the request can be repeated if the node fails in the middle of it.
func (a *attempt) send(req *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(req.Context())
	watched := make(chan struct{})
	end := func() {
		cancel(nil)
		<-watched
	}
	timeout := probeTimeout
	if _, repeatable := rewound(req); !repeatable {
		timeout = slowProbeTimeout
	}
	go func() {
		defer close(watched)
		a.watch(ctx, timeout, cancel)
	}()
	out := req.Clone(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{WroteHeaders: func() { a.sent.Store(true) }}))
	out.URL.Host, out.Host = a.route.Address, ""
	if out.Body != nil && out.Body != http.NoBody {
		out.Body = &watchedBody{ReadCloser: out.Body, progress: &a.progress, end: func() {}}
	}
	res, err := a.transport.nodes.transport(a.route).RoundTrip(out)
	switch {
	case err != nil:
	case res.StatusCode == http.StatusSwitchingProtocols: // The caller owns the connection from here on.
	case strings.HasPrefix(res.Header.Get("Content-Type"), "application/json"):
		var body []byte
		body, err = io.ReadAll(&watchedBody{ReadCloser: res.Body, progress: &a.progress})
		res.Body.Close()
		res.Body = io.NopCloser(bytes.NewReader(body))
	default:
		res.Body = &watchedBody{ReadCloser: res.Body, progress: &a.progress, end: end, cause: func() error { return context.Cause(ctx) }}
		return res, nil
	}
	end()
	if err != nil && a.moved.Load() {
		err = context.Cause(ctx)
	}
	if err != nil {
		return nil, err
	}
	return res, nil
}

// watch cancels the attempt if its node stops responding and another node responds.
func (a *attempt) watch(ctx context.Context, timeout time.Duration, cancel context.CancelCauseFunc) {
	nodes := a.transport.nodes
	for Sleep(ctx, stallTime) == nil {
		if a.progress.Swap(false) || len(nodes.routes(a.tried)) == 0 {
			continue
		}
		if nodes.probe(ctx, a.route, "/livez", timeout) != 0 || a.progress.Load() || ctx.Err() != nil {
			continue
		}
		if a.transport.leave(ctx, a.route, a.tried, true) {
			a.moved.Store(true)
			cancel(fmt.Errorf("the node at %s stopped responding", a.route.Address))
			return
		}
	}
}

// watchedBody records that a body is moving.
type watchedBody struct {
	io.ReadCloser
	progress *atomic.Bool
	end      func()       // called by Close
	cause    func() error // why the request was cancelled; may be nil
}

func (b *watchedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.progress.Store(true)
	if errors.Is(err, context.Canceled) && b.cause != nil && b.cause() != nil {
		err = b.cause()
	}
	return n, err
}

func (b *watchedBody) Close() error {
	defer b.end()
	return b.ReadCloser.Close()
}
