package cli

import (
	"context"
	"encoding/json"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// requester sends requests below /cluster/v1. It is a clusterClient, or a reader that wraps one.
type requester interface {
	call(ctx context.Context, method, path string, in, out any) error
}

// call calls a route whose request has no body, and returns the reply.
func call[Out any](ctx context.Context, l requester, route clusterapi.Route[clusterapi.None, Out]) (Out, error) {
	return callWith(ctx, l, route, clusterapi.None{})
}

// callWith sends a body to a route, and returns the reply.
func callWith[In, Out any](ctx context.Context, l requester, route clusterapi.Route[In, Out], in In) (out Out, err error) {
	var body any = in
	if _, none := body.(clusterapi.None); none {
		body = nil
	} else if route.BodyKey != "" {
		body = attributes{route.BodyKey: in}
	}
	if route.ReplyKey == "" {
		err = l.call(ctx, route.Method, route.Path, body, &out)
		return out, err
	}
	var reply map[string]json.RawMessage
	err = l.call(ctx, route.Method, route.Path, body, &reply)
	if value, ok := reply[route.ReplyKey]; ok && err == nil {
		err = json.Unmarshal(value, &out)
	}
	return out, err
}

// refresh calls a route again while a command waits. It changes out only if the call succeeds.
func refresh[Out any](ctx context.Context, l requester, route clusterapi.Route[clusterapi.None, Out], out *Out) error {
	now, err := call(ctx, l, route)
	if err == nil {
		*out = now
	}
	return err
}
