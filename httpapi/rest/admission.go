package rest

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/guards"
	"github.com/kilonova/kilonova/httpapi/rest/admission"
	"github.com/kilonova/kilonova/httpapi/rest/recent"
)

const (
	// promptBody is how long a request keeps its slot while its body is on the way.
	promptBody = 100 * time.Millisecond

	// knownTokens is of how many tokens it is remembered whose they are.
	knownTokens = 20000

	// Who is sent away is asked to come again after this time, or up to half as much later, so that not all come at once.
	retryAfter = 2 * time.Second
)

// What who is sent away is told. Clients may repeat the request as it is: nothing of it was done.
const (
	tooMuch = "Too many requests from this project or address are waiting. Nothing was done; try again later."
	tooBusy = "This node is overloaded. Nothing was done; try again later, or use another node."
)

// Admission admits requests by class and by client. The client is the project of the request's
// token, or the source address until the token has been verified. All services of a node share one
// Admission. It is safe for concurrent use.
type Admission struct {
	control *admission.Control
	known   *recent.Map[[sha256.Size]byte, admission.Client] // by token
	unsent  memoryBudget
	bodies  memoryBudget
}

// NewAdmission returns an Admission with the default limits.
func NewAdmission() *Admission { return NewAdmissionWith(admission.New(admission.Defaults())) }

// NewAdmissionWith returns an Admission with the limits of c.
func NewAdmissionWith(c *admission.Control) *Admission {
	return &Admission{control: c, known: recent.New[[sha256.Size]byte, admission.Client](knownTokens)}
}

// Stats tells about each class.
func (c *Admission) Stats() []admission.Stats { return c.control.Stats() }

// Admit lets requests through as there are slots, and answers the others with 429 or 503. It stands below RequestID and accessLog. A nil Admission
// lets everybody in.
func (c *Admission) Admit(errs Errors) func(http.Handler) http.Handler {
	return func(next http.Handler) http.Handler {
		if c == nil {
			return next
		}
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			x := exchangeOf(r)
			class := classOf(x.service, r)
			if err := c.enter(x, r, class); err != nil {
				errs.Fail(w, r, err)
				return
			}
			defer func() { x.slot.Leave() }() // Readmit may replace the slot.
			defer x.dropBody()
			if class == admission.Bytes { // while a client takes them, the node reads them
				next.ServeHTTP(w, r)
				return
			}
			if r.Method != http.MethodGet && c.unsent.exceeded(c.client(r)) { // Its reply could not be refused.
				x.shed = true
				errs.Fail(w, r, rejection(admission.ErrLane))
				return
			}
			out := &releasingWriter{ResponseWriter: w, x: x, request: r, errs: errs, release: func() {}}
			defer func() { out.release() }()
			next.ServeHTTP(out, r)
		})
	}
}

// rejection returns the error for a client whose request was not admitted.
func rejection(err error) error {
	later := retryAfter + rand.N(retryAfter/2+1)
	switch {
	case errors.Is(err, admission.ErrLane):
		return &HTTPError{Status: http.StatusTooManyRequests, Code: cluster.Unavailable, Message: tooMuch, RetryAfter: later}
	case errors.Is(err, admission.ErrFull):
		return &HTTPError{Status: http.StatusServiceUnavailable, Code: cluster.Unavailable, Message: tooBusy, RetryAfter: later}
	default:
		return err // the client went away
	}
}

// classOf returns the class that the request's route declares. A request without a route is only
// refused, and counts as a read or a write.
func classOf(service string, r *http.Request) admission.Class {
	if service == probeService {
		return admission.Probe
	}
	route, declared := guards.Find(service, r)
	if !declared {
		route.Class = admission.Write
		if r.Method == http.MethodGet || r.Method == http.MethodHead || r.Method == http.MethodOptions {
			route.Class = admission.Read
		}
	}
	if route.Class == admission.Read && asksStale(r) {
		return admission.Local
	}
	return route.Class
}

// Readmit moves a request to another class, for a route whose body says what is asked. The error is
// the reply to a request that is not admitted.
func Readmit(r *http.Request, class admission.Class) error {
	x := exchangeOf(r)
	if x.slot == nil || x.class == class {
		return nil
	}
	x.slot.Aside()
	x.slot.Leave()
	return x.admission.enter(x, r, class)
}

// enter waits for a slot of the class, and gives it to the request.
func (c *Admission) enter(x *exchange, r *http.Request, class admission.Class) error {
	start := time.Now()
	slot, err := c.control.Enter(r.Context(), class, c.client(r))
	x.waited += time.Since(start) // This counts towards the time within which the client is promised an answer.
	if err != nil {
		x.shed = true
		return rejection(err)
	}
	x.admission, x.slot, x.class = c, slot, class
	return nil
}

// client identifies the sender of a request before its token is verified. A token that has not been
// seen before, forged or not, counts against the source address.
func (c *Admission) client(r *http.Request) admission.Client {
	if token := r.Header.Get(TokenHeader); token != "" {
		if g, ok := c.known.Get(sha256.Sum256([]byte(token))); ok {
			return g
		}
	}
	return admission.Client{Lane: "from " + Site(r.RemoteAddr)}
}

// learn remembers whose a token is that was found good.
func (c *Admission) learn(token string, caller *Caller) {
	g := admission.Client{Lane: "user " + string(caller.User.ID), Privileged: caller.Admin()}
	if caller.Project != nil {
		g.Lane = "project " + string(caller.Project.ID)
	}
	c.known.Put(sha256.Sum256([]byte(token)), g)
}

// Site is the address of a client without its port, and of IPv6 the half that names a site: within it, anybody may have as many as they like.
func Site(remote string) string {
	host, _, err := net.SplitHostPort(remote)
	if err != nil {
		return remote
	}
	ip, err := netip.ParseAddr(host)
	if err != nil || ip.Unmap().Is4() {
		return host
	}
	site, err := ip.WithZone("").Prefix(64)
	if err != nil {
		return host
	}
	return site.String()
}

// readAll reads a body. If that does not come soon, the request's slot serves others meanwhile.
func (x *exchange) readAll(ctx context.Context, body io.Reader) ([]byte, error) {
	if x.slot == nil {
		return io.ReadAll(body)
	}
	slow := time.AfterFunc(promptBody, x.slot.Aside)
	b, err := io.ReadAll(body)
	if slow.Stop() {
		return b, err
	}
	if err := x.reacquireSlot(ctx); err != nil {
		return nil, err
	}
	return b, err
}

// reacquireSlot takes a slot again after it was released temporarily.
func (x *exchange) reacquireSlot(ctx context.Context) error {
	start := time.Now()
	err := x.slot.Return(ctx)
	x.waited += time.Since(start)
	if err != nil {
		x.shed = true
		return rejection(err)
	}
	return nil
}

// releasingWriter releases a request's slot when its reply begins, because from then on the client
// determines how long the request takes. It refuses a large reply to a read while too many are unsent.
type releasingWriter struct {
	http.ResponseWriter
	x       *exchange
	request *http.Request
	errs    Errors

	release func() // stops counting the reply as unsent
	refusal error  // that was sent in place of the reply
}

// WriteHeader begins the reply.
func (w *releasingWriter) WriteHeader(status int) {
	if status >= http.StatusOK || status == http.StatusSwitchingProtocols {
		w.x.slot.Leave()
	}
	size, _ := strconv.Atoi(w.Header().Get("Content-Length"))
	isBuffered := strings.HasPrefix(w.Header().Get("Content-Type"), "application/json") // A download is streamed.
	switch {
	case size <= smallMessage || !isBuffered:
	case w.request.Method != http.MethodGet:
		w.release = w.x.admission.unsent.holdAnyway(w.x.admission.client(w.request), size)
	default:
		release, err := w.x.admission.unsent.hold(w.x.admission.client(w.request), size)
		if err != nil {
			w.x.shed, w.refusal = true, err
			w.Header().Del("Content-Length")
			w.errs.Fail(w.ResponseWriter, w.request, rejection(err))
			return
		}
		w.release = release
	}
	w.ResponseWriter.WriteHeader(status)
}

// Write begins the reply, too.
func (w *releasingWriter) Write(b []byte) (int, error) {
	w.x.slot.Leave()
	if w.refusal != nil {
		return 0, w.refusal
	}
	return w.ResponseWriter.Write(b)
}

// Unwrap lets http.ResponseController and websockets reach the connection.
func (w *releasingWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
