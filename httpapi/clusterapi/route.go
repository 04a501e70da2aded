package clusterapi

import (
	"cmp"
	"net/http"
	"reflect"
	"strings"

	"github.com/kilonova/kilonova/httpapi/guards"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/rest/admission"
)

// Route is what a client needs to call one route. In is the type of the request's body, and Out
// that of the reply. Each route is declared beside its handler, with one of the functions in this
// file.
type Route[In, Out any] struct {
	Method string
	Path   string // below the API's Path

	// These are the JSON keys that wrap the bodies. A body without a key is not wrapped.
	BodyKey, ReplyKey string
}

// None is the type of a body that a request or a reply does not have.
type None struct{}

// Bytes is the type of a body that is not JSON.
type Bytes []byte

// access says who may call a route. Root on the local socket may call all routes.
type access int

const (
	// forGrantees is forReaders, and also admits a caller who has only granted servers. The handler
	// must show that caller nothing of the project's other servers; see call.seesServer.
	forGrantees access = iota + 1

	forReaders
	forMembers
	forAdmins
	forUnrestrictedAdmins // see requireUnrestrictedAdmin
	forSocket             // the API port does not have the route
)

// These are the admission classes of routes. httpapi/guards/routes.txt explains them.
const (
	classRead  = admission.Read
	classWrite = admission.Write
	classSlow  = admission.Slow
	classBytes = admission.Bytes
)

// spec is the rest of a route's declaration. Only the summary is required.
type spec struct {
	body, reply string // the JSON keys that wrap the request's body and the reply
	media       string // the type of a body of Bytes; by default application/octet-stream
	status      int    // of success; by default 200, or 204 if there is no reply
	bodyLimit   int64  // in bytes; by default rest.MaxBody
	lock        string // the path parameter that names a server whose lock stops members

	// noBarrier leaves the call's view nil, for a route that answers without a quorum, only
	// proposes a command, or checks its input first. The handler calls readView if it needs the
	// view.
	noBarrier bool

	// routerChecks is a lower access that the router enforces in place of the declared one. The
	// handler must check the rest, after it has looked the object up or marked the request for
	// audit.
	routerChecks access

	prepare func(*call)       // runs before the access check
	needs   func(*call) error // runs after the access check, and refuses if the node lacks a feature

	summary string
	doc     string // a link from docs/reference/cluster-api.md
}

// endpoint is a declared route, without type parameters.
type endpoint struct {
	spec
	method, path string
	query        string // the names of the parameters, separated by "&"
	access       access
	class        admission.Class
	in, out      reflect.Type
	handle       func(*call) error
}

// endpoints are all routes. The declarations add themselves during initialization, because a list
// that named them would form an initialization cycle with the handlers that build a router.
var endpoints []*endpoint

// httpRoute declares a route whose handler reads the request's body and writes the reply itself, as
// a stream or a download must. The router sends only an error, or the status 204 if Out is None.
// The pattern has the method, the path and the query parameters: "GET
// /nodes/{node}/log?lines&kernel".
func httpRoute[In, Out any](pattern string, who access, class admission.Class, handle func(*call) error, s spec) Route[In, Out] {
	e := &endpoint{spec: s, access: who, class: class, handle: handle, in: reflect.TypeFor[In](), out: reflect.TypeFor[Out]()}
	e.register(pattern)
	return Route[In, Out]{Method: e.method, Path: e.path, BodyKey: s.body, ReplyKey: s.reply}
}

func (e *endpoint) register(pattern string) {
	pattern, e.query, _ = strings.Cut(pattern, "?")
	e.method, e.path, _ = strings.Cut(pattern, " ")
	if e.out == reflect.TypeFor[None]() {
		e.status = http.StatusNoContent
	}
	e.status = cmp.Or(e.status, http.StatusOK)
	endpoints = append(endpoints, e)
	if e.access != forSocket { // The socket has no admission control and no members.
		guards.Declare(e.method, strings.TrimSuffix("/cluster"+e.path, "/"), e.class, e.lock, e.access == forGrantees)
	}
}

// route declares a route that has a reply, and no body in its request.
func route[Out any](pattern string, who access, class admission.Class, handle func(*call) (Out, error), s spec) Route[None, Out] {
	return httpRoute[None, Out](pattern, who, class, func(c *call) error { return c.reply(handle(c)) }, s)
}

// action declares a route that has neither a body nor a reply.
func action(pattern string, who access, class admission.Class, handle func(*call) error, s spec) Route[None, None] {
	return httpRoute[None, None](pattern, who, class, handle, s)
}

// bodyRoute declares a route that has a body and a reply.
func bodyRoute[In, Out any](pattern string, who access, class admission.Class, handle func(*call, In) (Out, error), s spec) Route[In, Out] {
	return httpRoute[In, Out](pattern, who, class, func(c *call) error {
		in, err := readBody[In](c)
		if err != nil {
			return err
		}
		return c.reply(handle(c, in))
	}, s)
}

// bodyAction declares a route that has a body and no reply.
func bodyAction[In any](pattern string, who access, class admission.Class, handle func(*call, In) error, s spec) Route[In, None] {
	return httpRoute[In, None](pattern, who, class, func(c *call) error {
		in, err := readBody[In](c)
		if err != nil {
			return err
		}
		return handle(c, in)
	}, s)
}

// lateBody reads and decodes the request's body. It may be called once.
type lateBody[In any] func() (In, error)

// lateBodyRoute is bodyRoute for a handler that makes other checks before it reads the body, such
// as whether the object in the path exists.
func lateBodyRoute[In, Out any](pattern string, who access, class admission.Class, handle func(*call, lateBody[In]) (Out, error), s spec) Route[In, Out] {
	return httpRoute[In, Out](pattern, who, class, func(c *call) error {
		return c.reply(handle(c, func() (In, error) { return readBody[In](c) }))
	}, s)
}

func readBody[In any](c *call) (In, error) {
	if c.endpoint.body == "" {
		return rest.DecodeStrict[In](c.r)
	}
	return rest.DecodeWrapped[In](c.r, c.endpoint.body)
}
