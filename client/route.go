package client

import (
	"context"
	"encoding/json"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// Requester sends requests below /cluster/v1. It is a Conn, or a reader that wraps one.
type Requester interface {
	Call(ctx context.Context, method, path string, in, out any) error
}

// Call calls a route whose request has no body, and returns the reply.
func Call[Out any](ctx context.Context, l Requester, route clusterapi.Route[clusterapi.None, Out]) (Out, error) {
	return CallWith(ctx, l, route, clusterapi.None{})
}

// CallWith sends a body to a route, and returns the reply.
func CallWith[In, Out any](ctx context.Context, l Requester, route clusterapi.Route[In, Out], in In) (out Out, err error) {
	var body any = in
	if _, none := body.(clusterapi.None); none {
		body = nil
	} else if route.BodyKey != "" {
		body = map[string]any{route.BodyKey: in}
	}
	if route.ReplyKey == "" {
		err = l.Call(ctx, route.Method, route.Path, body, &out)
		return out, err
	}
	var reply map[string]json.RawMessage
	err = l.Call(ctx, route.Method, route.Path, body, &reply)
	if value, ok := reply[route.ReplyKey]; ok && err == nil {
		err = json.Unmarshal(value, &out)
	}
	return out, err
}
