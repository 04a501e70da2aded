package rest

import (
	"net/http"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// Revalidate checks that a long-lived response may continue with a newer view. It returns an error
// if this node has lost contact with the cluster, or if the request's token has expired or was
// revoked. Otherwise it returns the caller as the view has it; nil for a request without a token.
// It also releases the view that the request began with.
func Revalidate(r *http.Request, b Backend, v Verifier, view *cluster.View) (*Caller, error) {
	x := exchangeOf(r)
	x.view = nil
	if outdated(b) {
		return nil, cluster.Errorf(cluster.Unavailable, "This node has lost contact with the cluster.")
	}
	if x.caller == nil {
		return nil, nil
	}
	return v.Verify(view, r.Header.Get(TokenHeader), time.Now())
}
