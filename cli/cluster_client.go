package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/node"
)

// clusterClient calls /cluster/v1, either on the local node's socket, which only root can open, or
// on the API port with a token. Commands get one from clusterCommand, localCommand or cloud.cluster.
type clusterClient struct {
	base   string // the URL of /cluster/v1
	http   *http.Client
	socket string // the path of the local socket; empty if the API port is used
	cloud  *cloud // the login; nil if the local socket is used

	out  printer   // takes the result
	text io.Writer // takes prose: standard output, or standard error with --output json
}

func newLocal(dataDir string) *clusterClient {
	path := node.SocketPath(dataDir)
	return &clusterClient{base: "http://node" + clusterapi.Path, socket: path, http: &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "unix", path)
		},
	}}}
}

// cluster returns a client of /cluster/v1 that uses this login. OpenStack's catalog has no entry
// for that API, so it is called at the address of the compute service.
func (c *cloud) cluster() (*clusterClient, error) {
	compute, err := c.compute()
	if err != nil {
		return nil, err
	}
	at, err := url.Parse(compute.Endpoint)
	if err != nil {
		return nil, err
	}
	at.Path, at.RawPath = clusterapi.Path, ""
	l := &clusterClient{base: at.String(), http: &c.provider.HTTPClient, cloud: c}
	l.printTo(c.out, c.notes)
	return l, nil
}

// printTo sets where results and prose go. With JSON, standard output holds nothing but the result.
func (l *clusterClient) printTo(out printer, notes io.Writer) {
	l.out, l.text = out, out.to
	if out.json {
		l.text = notes
	}
}

func (l *clusterClient) close() { l.http.CloseIdleConnections() }

// staleReader reads below /cluster/v1. Without a quorum, when an operator most needs to see the
// cluster, it reads the node's last known state and prints a notice to notes.
type staleReader struct {
	client *clusterClient
	notes  io.Writer
}

func (l *clusterClient) orStale(cmd *cobra.Command) staleReader {
	return staleReader{l, cmd.ErrOrStderr()}
}

func (r staleReader) call(ctx context.Context, method, path string, in, out any) error {
	err := r.client.call(ctx, method, path, in, out)
	var no *apiError
	if !errors.As(err, &no) || no.status != http.StatusServiceUnavailable {
		return err
	}
	header, err := r.client.send(ctx, method, path, in, out, consistency, "stale")
	if err != nil {
		return err
	}
	age := ""
	if seconds := header.Get(lag); seconds != "" {
		age = ", " + seconds + " s ago"
	}
	printLine(r.notes, "The cluster has no quorum, so changes are not possible. %s", quorumAdvice)
	printLine(r.notes, "Showing the last state known to this node%s:", age)
	return nil
}

// lastKnownReader reads the node's last known state at once, and prints no notice.
type lastKnownReader struct{ client *clusterClient }

func (r lastKnownReader) call(ctx context.Context, method, path string, in, out any) error {
	_, err := r.client.send(ctx, method, path, in, out, consistency, "stale")
	return err
}

// call sends a request below /cluster/v1 and decodes the answer into out, when there is one.
func (l *clusterClient) call(ctx context.Context, method, path string, in, out any) error {
	_, err := l.send(ctx, method, path, in, out)
	return err
}

// send is call with further headers, in pairs, and gives those of the answer.
func (l *clusterClient) send(ctx context.Context, method, path string, in, out any, headers ...string) (http.Header, error) {
	res, err := l.open(ctx, method, path, in, headers...)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	if out == nil || res.StatusCode == http.StatusNoContent {
		return res.Header, nil
	}
	return res.Header, json.NewDecoder(res.Body).Decode(out)
}

// open sends a request and returns a successful response, whose body the caller reads and closes.
// It suits streams. If the token has expired, it logs in again.
func (l *clusterClient) open(ctx context.Context, method, path string, in any, headers ...string) (*http.Response, error) {
	body, raw := in.(clusterapi.Bytes)
	if raw {
		headers = append([]string{"Content-Type", "application/octet-stream"}, headers...)
	} else if in != nil {
		var err error
		if body, err = json.Marshal(in); err != nil {
			return nil, err
		}
		headers = append([]string{"Content-Type", "application/json"}, headers...)
	}
	for first := true; ; first = false {
		req, err := http.NewRequestWithContext(ctx, method, l.base+path, bytes.NewReader(body))
		if err != nil {
			return nil, err
		}
		for i := 0; i+1 < len(headers); i += 2 {
			req.Header.Set(headers[i], headers[i+1])
		}
		if l.cloud != nil {
			req.Header.Set(tokenHeader, l.cloud.provider.Token())
			req.Header.Set("User-Agent", l.cloud.provider.UserAgent.Join())
		}
		res, err := l.http.Do(req)
		if err != nil {
			return nil, l.explain(err)
		}
		if res.StatusCode/100 == 2 {
			return res, nil
		}
		err = refusal(res)
		res.Body.Close()
		if !first || res.StatusCode != http.StatusUnauthorized || l.cloud == nil || l.cloud.provider.ReauthFunc == nil {
			return nil, err
		}
		if err := l.cloud.provider.Reauthenticate(ctx, req.Header.Get(tokenHeader)); err != nil {
			return nil, doing("log in again", err)
		}
	}
}

const tokenHeader = "X-Auth-Token"

// explain says what to do when the node does not answer.
func (l *clusterClient) explain(err error) error {
	switch {
	case l.cloud != nil:
		return explain(err)
	case errors.Is(err, os.ErrNotExist), errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Errorf("no node is listening on %s: start one with `kilonova node run`, or pass its --data-dir", l.socket)
	case errors.Is(err, os.ErrPermission):
		return fmt.Errorf("permission denied on %s: run this command as root", l.socket)
	}
	return err
}

// refusal reads an error of Nova's shape: {"conflictingRequest": {"code": 409, "message": "..."}}.
func refusal(res *http.Response) error {
	b, err := io.ReadAll(io.LimitReader(res.Body, maxErrorBody))
	if err != nil {
		return fmt.Errorf("read the node's response: %w", err)
	}
	return newAPIError(res.StatusCode, res.Header, errorMessage(b, res.StatusCode))
}
