package client

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
)

// idempotencyKey is the header under which the cluster does a change once, however often it is sent.
const idempotencyKey = "Idempotency-Key"

// The headers of reads without a quorum.
const (
	ConsistencyHeader = "X-Kilonova-Consistency" // "stale" asks for the last state that the node knows
	LagHeader         = "X-Kilonova-Lag"         // how many seconds that state may miss
)

// How long requests are retried while the cluster is unavailable. The cluster itself waits for the
// length of an election before it reports that. Writes are retried for longer than reads, because
// their outcome would otherwise be unknown.
const (
	writeRetryTimeout = 30 * time.Second
	readRetryTimeout  = 3 * time.Second

	// NoticeDelay is how long a request may take before the user is told that it is waiting.
	NoticeDelay = 2 * time.Second
)

// retryTransport retries requests that fail with 503 (during a leader election) or 429 (under
// overload). Writes carry an idempotency key, so a retry never applies a change twice.
type retryTransport struct {
	next  http.RoundTripper
	notes io.Writer // is told once that there is something to wait for
	told  atomic.Bool
}

// CloseIdleConnections passes the call on, as http.Client does.
func (p *retryTransport) CloseIdleConnections() {
	(&http.Client{Transport: p.next}).CloseIdleConnections()
}

// retryTimeout is how long a request is retried. A login changes nothing.
func retryTimeout(req *http.Request) time.Duration {
	if isRead(req) || isLogin(req) {
		return readRetryTimeout
	}
	return writeRetryTimeout
}

func isLogin(req *http.Request) bool { return strings.HasSuffix(req.URL.Path, "/auth/tokens") }

// retryable reports whether a response is a temporary failure. For a login, 429 means too many
// failed attempts and is final.
func retryable(req *http.Request, res *http.Response) bool {
	return res.StatusCode == http.StatusServiceUnavailable || res.StatusCode == http.StatusTooManyRequests && !isLogin(req)
}

func isRead(req *http.Request) bool {
	return req.Method == http.MethodGet || req.Method == http.MethodHead
}

// announce says, unless the answer comes soon, that the cluster is being waited for. Call the result when it came. Uploads
// are not waited for: they tell their progress.
func (p *retryTransport) announce(req *http.Request) (answered func()) {
	if _, repeatable := rewound(req); !repeatable {
		return func() {}
	}
	said := make(chan struct{})
	timer := time.AfterFunc(NoticeDelay, func() {
		defer close(said)
		if p.told.CompareAndSwap(false, true) {
			fmt.Fprintf(p.notes, "The cluster has not responded for %s. Still waiting: it may be electing a leader.\n", NoticeDelay)
		}
	})
	return func() {
		if !timer.Stop() {
			<-said
		}
	}
}

// RoundTrip sends a request. A body that can be read only once is sent only once.
func (p *retryTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	req = req.Clone(req.Context())
	if !isRead(req) && req.Header.Get(idempotencyKey) == "" {
		req.Header.Set(idempotencyKey, uuid.NewString())
	}
	if sized, ok := req.Body.(interface{ Size() int64 }); ok {
		req.ContentLength = sized.Size() // the server can then refuse what is too large before it is sent
	}
	begin := time.Now()
	defer p.announce(req)()
	for {
		res, err := p.next.RoundTrip(req)
		if err != nil || !retryable(req, res) || time.Since(begin) > retryTimeout(req) {
			return res, err
		}
		again, ok := rewound(req)
		if !ok {
			return res, nil
		}
		drain(res.Body)
		if err := Sleep(req.Context(), retryAfter(res)); err != nil {
			return nil, err
		}
		req = again
	}
}

type sendOnceKey struct{}

// SendOnce marks requests that must not be repeated, because the API ignores their idempotency key.
func SendOnce(ctx context.Context) context.Context {
	return context.WithValue(ctx, sendOnceKey{}, true)
}

// rewound is the same request with its body at the beginning.
func rewound(req *http.Request) (*http.Request, bool) {
	if req.Context().Value(sendOnceKey{}) != nil && !isLogin(req) {
		return nil, false
	}
	if req.Body == nil || req.Body == http.NoBody {
		return req, true
	}
	if req.GetBody == nil {
		return nil, false
	}
	body, err := req.GetBody()
	if err != nil {
		return nil, false
	}
	again := req.Clone(req.Context())
	again.Body = body
	return again, true
}

// maxRetryAfter bounds what a server may make us wait at once.
const maxRetryAfter = 5 * time.Second

func retryAfter(res *http.Response) time.Duration {
	seconds, err := strconv.Atoi(res.Header.Get("Retry-After"))
	if err != nil || seconds < 1 {
		return time.Second
	}
	return min(time.Duration(seconds)*time.Second, maxRetryAfter)
}

// drain lets the connection be used again.
func drain(body io.ReadCloser) {
	_, _ = io.Copy(io.Discard, io.LimitReader(body, maxErrorBody))
	body.Close()
}
