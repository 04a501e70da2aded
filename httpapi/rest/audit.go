package rest

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"strconv"
	"strings"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
)

// Auditor connects a service to the cluster's event log. It must be safe for concurrent use.
type Auditor interface {
	// Node returns the name of this node, and whether the cluster records events.
	Node() (name string, recording bool)

	// Report records an event that no command carried. It must not block.
	Report(e cluster.ReportedEvent)
}

// localUser is the user of requests on the local socket.
const localUser = "root"

// auditTrail is what a request has contributed to the event log. The event travels with the first
// command that the request proposes. If there is none, or the request's result turns out to differ
// from the command's, the event is reported when the request ends.
type auditTrail struct {
	auditor Auditor // nil: no events are recorded
	local   bool    // the request came over the local socket

	userID   cluster.UserID // whom a request without a token claims to be
	userName string
	verb     string // the action that the body names
	detail   string // see AuditDetail
	forced   bool   // see AuditRead
	skipped  bool   // see SkipAudit
	loggedIn bool   // see AuditLogin

	server cluster.InstanceID // see AuditServer

	proposed bool
	stored   bool // a command stored an event
	failed   bool // the last stored event is a failure
	kind     cluster.Kind
	unknown  cluster.RequestID // a command whose outcome is unknown
	message  string            // of the error reply
}

// ClaimUser names the user that a request without a token tries to authenticate as, for the access
// log and the event of a failed login. The ID is empty if there is no such user.
func ClaimUser(r *http.Request, id cluster.UserID, name string) {
	t := &exchangeOf(r).audit
	t.userID, t.userName = id, cluster.OneLine(name)
}

// AuditLogin has a login recorded although it succeeds. detail says how, and where to.
func AuditLogin(r *http.Request, u *cluster.User, detail string) {
	ClaimUser(r, u.ID, u.Name)
	AuditDetail(r, detail)
	exchangeOf(r).audit.loggedIn = true
}

// ClaimedUser returns the name that was given to ClaimUser.
func ClaimedUser(r *http.Request) string { return exchangeOf(r).audit.userName }

// AuditRead has a GET request recorded and logged like a write.
func AuditRead(r *http.Request) { exchangeOf(r).audit.forced = true }

// AuditDetail sets the detail of the request's event, which may be a client's text.
func AuditDetail(r *http.Request, text string) { exchangeOf(r).audit.detail = cluster.OneLine(text) }

// AuditServer puts the request's event into the history of a server that its body names.
func AuditServer(r *http.Request, view *cluster.View, id cluster.InstanceID) {
	if view.AllKnow(cluster.CommandSet20) {
		exchangeOf(r).audit.server = id
	}
}

// SkipAudit has a request make an event only if it fails. It is for the many steps of a transfer.
func SkipAudit(r *http.Request) { exchangeOf(r).audit.skipped = true }

// Propose is Backend.Propose for code that has only the context of a request. The command carries
// the request's event. It must be called from the goroutine that serves the request.
func Propose(ctx context.Context, b Backend, c cluster.Command) (cluster.Result, error) {
	x, ok := ctx.Value(exchangeKey{}).(*exchange)
	if ok {
		x.audit.proposed, x.proposedAt = true, b.Local()
	}
	caller, _ := ctx.Value(callerKey{}).(*Caller)
	if err := checkGuards(b.Local(), caller, &c); err != nil {
		return cluster.Result{}, err
	}
	if !ok || x.request == nil {
		return b.Propose(ctx, c)
	}
	t := &x.audit
	if a := x.auditFor(c.Op); a != nil {
		if c.Audit = a; c.ID == "" {
			c.ID = cluster.RequestID(NewUUID())
		}
	}
	res, err := b.Propose(ctx, c)
	switch {
	case c.Audit == nil:
	case res.Audited:
		t.stored, t.failed, t.kind = true, res.Err != nil, c.Op.Kind()
	case err != nil && res.Err == nil:
		t.unknown = c.ID
	}
	return res, err
}

// UndoAudit returns the audit record of a command that deletes an object which the request has
// created, or nil if the request makes no event.
func UndoAudit(r *http.Request, id string) *cluster.Audit {
	x := exchangeOf(r)
	if x.audit.auditor == nil {
		return nil
	}
	a := x.describe()
	if a != nil {
		a.Action, a.Object, a.Create = a.ObjectType+".delete", id, false
		a.Detail = "It was removed because a later part of the request failed."
	}
	return a
}

// auditFor returns the audit record that a command of the request should carry, or nil.
func (x *exchange) auditFor(op cluster.Op) *cluster.Audit {
	t := &x.audit
	if t.auditor == nil || t.skipped || t.stored && op.Kind() != t.kind {
		return nil
	}
	a := x.describe()
	switch {
	case a == nil, a.Action == loginAction: // its result is not known yet
	case t.stored && !t.failed && !a.Create: // only a bulk create has several events
	case op.Kind() == new(cluster.PutSecurityGroup).Kind() && a.ObjectType != "security_group": // a default group, on the way
	default:
		return a
	}
	return nil
}

// describe returns the audit record of the request, or nil if the request makes no event.
func (x *exchange) describe() *cluster.Audit {
	t, r := &x.audit, x.request
	node, recording := t.auditor.Node()
	route, ok := x.route()
	if !recording || !ok {
		return nil
	}
	a := &cluster.Audit{
		Action: route.action, ObjectType: route.objectType, Create: route.create, Detail: cmp.Or(t.detail, x.detail(route)),
		User: t.userID, UserName: t.userName, Node: node, Request: x.requestID, Server: t.server,
	}
	if route.param != "" {
		a.Object = Param(r, route.param)
	}
	if id, ok := CanonicalUUID(a.Object); ok && a.ObjectType == "server" {
		a.Object = id
	}
	a.Object = shorten(a.Object)
	switch {
	case t.local:
		a.UserName, a.Admin = localUser, true
		return a
	case x.caller != nil:
		a.User, a.UserName, a.Project, a.Admin = x.caller.User.ID, "", x.caller.ProjectID(), x.caller.Admin()
	}
	if !a.Admin && (a.ObjectType == "node" || a.ObjectType == "webhook" || a.ObjectType == "ceph_pool" || a.ObjectType == "storage_pool" || a.ObjectType == "aggregate") {
		a.Object = "" // Apply would turn a guessed name into the ID, which shows that it exists
	}
	a.Source = r.RemoteAddr
	if host, _, err := net.SplitHostPort(r.RemoteAddr); err == nil {
		a.Source = host
	}
	return a
}

// maxAuditText is the length in bytes above which a client's text is cut before it is proposed.
const maxAuditText = 255

func shorten(s string) string {
	if len(s) > maxAuditText {
		return cluster.OneLine(s)
	}
	return s
}

// route names the request after the route that matched it. It returns false if none did.
func (x *exchange) route() (routeAction, bool) {
	rctx := chi.RouteContext(x.request.Context())
	if rctx == nil {
		return routeAction{}, false
	}
	t := &x.audit
	verb := t.verb
	if _, known := bodyActions[verb]; !known && !t.proposed {
		verb = "" // a client must not be able to make up actions
	}
	return actionOf(x.request.Method, rctx.RoutePattern(), verb)
}

// detail lists the other things that the path names, such as the user and the role of a grant.
func (x *exchange) detail(route routeAction) string {
	var parts []string
	for _, p := range route.others {
		value := Param(x.request, p.param)
		if x.view != nil {
			value = nameIn(x.view, p.noun, value)
		}
		parts = append(parts, strings.ReplaceAll(p.noun, "_", " ")+" "+value)
	}
	return shorten(strings.Join(parts, ", "))
}

// nameIn returns the name of a user, a group or a role, and otherwise the ID.
func nameIn(view *cluster.View, noun, id string) string {
	if u, ok := view.User(cluster.UserID(id)); ok && noun == "user" {
		return u.Name
	}
	if g, ok := view.UserGroup(cluster.UserGroupID(id)); ok && noun == "group" {
		return g.Name
	}
	if role, ok := view.Role(cluster.RoleID(id)); ok && noun == "role" {
		return role.Name
	}
	return id
}

// writes reports whether the request is logged and recorded as a write.
func (x *exchange) writes() bool {
	method := x.request.Method
	return x.audit.forced || method != http.MethodGet && method != http.MethodHead && method != http.MethodOptions
}

// finishAudit reports the request's event unless a command has stored it.
func (x *exchange) finishAudit(status int) {
	t, failed := &x.audit, status >= http.StatusBadRequest
	anonymous := x.caller == nil && !t.local
	switch {
	case t.auditor == nil, t.stored && t.failed == failed, t.skipped && !failed, x.shed, !x.writes():
		return
	case anonymous && t.userName == "", status == http.StatusMethodNotAllowed:
		return
	}
	a := x.describe()
	if a == nil || readOnlyActions[a.Action] || failureOnlyActions[a.Action] && !failed && !t.loggedIn {
		return
	}
	e := cluster.ReportedEvent{Audit: *a, Failed: failed, Unless: t.unknown}
	if key := x.request.Header.Get(IdempotencyKeyHeader); key != "" && !t.proposed && !failed {
		e.Unless = attempt(x.request, x, key, 0) // a repeated request may be answered without a command
	}
	if failed {
		e.Message = x.failureMessage(status)
		if a.ObjectType == "join_token" {
			e.Audit.Object = "" // it may be a whole token instead of its ID
		}
	}
	t.auditor.Report(e)
}

// failureMessage says why a request failed. Errors about a request's body may quote it, and those
// of the identity service may quote credentials, so only their status is recorded.
func (x *exchange) failureMessage(status int) string {
	text := strconv.Itoa(status) + " " + http.StatusText(status)
	switch {
	case x.audit.unknown != "" && status == http.StatusServiceUnavailable:
		return text + ": the outcome is unknown"
	case x.audit.message == "", status == http.StatusBadRequest, x.service == "identity" && status != http.StatusUnauthorized:
		return text
	}
	return shorten(text + ": " + x.audit.message)
}
