package rest

import (
	"net/http"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// TokenHeader carries the caller's token.
const TokenHeader = "X-Auth-Token"

// Verifier tells whose token it is. Code Unauthorized when it is nobody's, or no longer valid. The Caller is a new one.
type Verifier interface {
	Verify(view *cluster.View, token string, now time.Time) (*Caller, error)
}

// Authenticate lets only requests with a valid token through, and tells handlers their Caller. Tokens are judged against
// the view that the rest of the request sees, so a revocation holds on every node from its acknowledgement on.
// It also enforces the access rules of application credentials, and ends a transfer with its login.
func Authenticate(b Backend, v Verifier, errs Errors) func(http.Handler) http.Handler {
	return func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			caller, err := authenticate(r, b, v)
			if err == nil {
				err = checkRouteLock(r, b, caller)
			}
			if err != nil {
				errs.Fail(w, r, err)
				return
			}
			serveWhileLoggedIn(w, r.WithContext(withCaller(r.Context(), caller)), b, caller, next)
		})
	}
}

func authenticate(r *http.Request, b Backend, v Verifier) (*Caller, error) {
	if isRoots(r) {
		return rootCaller(r), nil
	}
	token := r.Header.Get(TokenHeader)
	if token == "" {
		return nil, cluster.Errorf(cluster.Unauthorized, unauthorized)
	}
	view, err := View(r, b)
	if err != nil {
		return nil, err
	}
	if asksStale(r) && outdated(b) {
		return nil, cluster.Errorf(cluster.Unavailable, "This node has been out of contact with the cluster for too long to validate tokens")
	}
	caller, err := v.Verify(view, token, time.Now())
	if err != nil {
		return nil, err
	}
	if err := checkAccessRules(r, view, v, caller); err != nil {
		return nil, err
	}
	x := exchangeOf(r)
	caller.RequestID = x.requestID
	x.caller = caller
	if err := checkGrantRoute(r, caller); err != nil {
		return nil, err
	}
	if x.admission != nil {
		x.admission.learn(token, caller)
	}
	return caller, nil
}

// maxTokenLag is within how long every host knows that a token was revoked.
const maxTokenLag = 5 * time.Second

// outdated tells whether what this node has may lack a revocation of longer ago than that.
func outdated(b Backend) bool {
	l, ok := b.(Lagger)
	if !ok {
		return false
	}
	lag := l.Lag()
	return lag < 0 || lag > maxTokenLag
}
