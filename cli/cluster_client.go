package cli

import (
	"context"
	"io"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/node"
)

// clusterClient calls /cluster/v1, either on the local node's socket, which only root can open, or
// on the API port with a token. Commands get one from clusterCommand, localCommand or cloud.cluster.
type clusterClient struct {
	*client.Conn
	cloud *cloud // the login; nil if the local socket is used

	out  printer   // takes the result
	text io.Writer // takes prose: standard output, or standard error with --output json
}

func newLocal(dataDir string) *clusterClient {
	return &clusterClient{Conn: client.Local(node.SocketPath(dataDir))}
}

// cluster returns a client of /cluster/v1 that uses this login.
func (c *cloud) cluster() (*clusterClient, error) {
	conn, err := c.Cluster()
	if err != nil {
		return nil, err
	}
	l := &clusterClient{Conn: conn, cloud: c}
	l.printTo(c.out, c.Notes)
	return l, nil
}

// printTo sets where results and prose go. With JSON, standard output holds nothing but the result.
func (l *clusterClient) printTo(out printer, notes io.Writer) {
	l.out, l.text = out, out.to
	if out.json {
		l.text = notes
	}
}

// staleReader reads below /cluster/v1. Without a quorum, when an operator most needs to see the
// cluster, it reads the node's last known state and prints a notice to notes.
type staleReader struct {
	conn  *clusterClient
	notes io.Writer
}

func (l *clusterClient) orStale(cmd *cobra.Command) staleReader {
	return staleReader{l, cmd.ErrOrStderr()}
}

// Call implements requester.
func (r staleReader) Call(ctx context.Context, method, path string, in, out any) error {
	err := r.conn.Call(ctx, method, path, in, out)
	if !client.HasStatus(err, http.StatusServiceUnavailable) {
		return err
	}
	header, err := r.conn.Send(ctx, method, path, in, out, client.ConsistencyHeader, "stale")
	if err != nil {
		return err
	}
	age := ""
	if seconds := header.Get(client.LagHeader); seconds != "" {
		age = ", " + seconds + " s ago"
	}
	printLine(r.notes, "The cluster has no quorum, so changes are not possible. %s", client.QuorumAdvice)
	printLine(r.notes, "Showing the last state known to this node%s:", age)
	return nil
}

// lastKnownReader reads the node's last known state at once, and prints no notice.
type lastKnownReader struct{ conn *clusterClient }

// Call implements requester.
func (r lastKnownReader) Call(ctx context.Context, method, path string, in, out any) error {
	_, err := r.conn.Send(ctx, method, path, in, out, client.ConsistencyHeader, "stale")
	return err
}

// requester is a clusterClient, or a reader that wraps one.
type requester = client.Requester

// call calls a route whose request has no body, and returns the reply.
func call[Out any](ctx context.Context, l requester, route clusterapi.Route[clusterapi.None, Out]) (Out, error) {
	return client.Call(ctx, l, route)
}

// callWith sends a body to a route, and returns the reply.
func callWith[In, Out any](ctx context.Context, l requester, route clusterapi.Route[In, Out], in In) (Out, error) {
	return client.CallWith(ctx, l, route, in)
}

// refresh calls a route again while a command waits. It changes out only if the call succeeds.
func refresh[Out any](ctx context.Context, l requester, route clusterapi.Route[clusterapi.None, Out], out *Out) error {
	now, err := call(ctx, l, route)
	if err == nil {
		*out = now
	}
	return err
}
