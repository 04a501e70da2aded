package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"syscall"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

const tokenHeader = "X-Auth-Token"

// Conn sends requests to the paths below a URL.
type Conn struct {
	Base   string
	HTTP   *http.Client
	Header http.Header // is sent with every request

	// Login, if set, gives each request its token, and logs in again when that has expired.
	Login *Cloud

	socket string // the path of the node's local socket, if that is used
}

// Local returns a Conn for /cluster/v1 on a node's socket, which only root can open.
func Local(socket string) *Conn {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "unix", socket)
	}
	return &Conn{
		Base: "http://node" + clusterapi.Path, HTTP: &http.Client{Transport: &http.Transport{DialContext: dial}}, socket: socket,
	}
}

// Cluster returns a Conn for /cluster/v1. OpenStack's catalog has no entry for that API, so it is
// called at the address of the compute service.
func (c *Cloud) Cluster() (*Conn, error) {
	compute, err := c.Compute().Client()
	if err != nil {
		return nil, err
	}
	at, err := url.Parse(compute.Endpoint)
	if err != nil {
		return nil, err
	}
	at.Path, at.RawPath = clusterapi.Path, ""
	return &Conn{Base: at.String(), HTTP: &c.Provider.HTTPClient, Login: c}, nil
}

// Close closes the idle connections.
func (c *Conn) Close() { c.HTTP.CloseIdleConnections() }

// Call sends a request, and decodes the answer into out unless that is nil. in is sent as JSON,
// unless it is nil or a clusterapi.Bytes.
func (c *Conn) Call(ctx context.Context, method, path string, in, out any) error {
	_, err := c.Send(ctx, method, path, in, out)
	return err
}

// Send is Call with further headers, in pairs of a name and a value. It returns those of the answer.
func (c *Conn) Send(ctx context.Context, method, path string, in, out any, headers ...string) (http.Header, error) {
	res, err := c.Open(ctx, method, path, in, headers...)
	if err != nil {
		return nil, err
	}
	defer drain(res.Body)
	if out == nil || res.StatusCode == http.StatusNoContent {
		return res.Header, nil
	}
	return res.Header, json.NewDecoder(res.Body).Decode(out)
}

// Open is Send for streams. It returns a successful response, whose body the caller reads and closes.
func (c *Conn) Open(ctx context.Context, method, path string, in any, headers ...string) (*http.Response, error) {
	header := http.Header{}
	body, raw := in.(clusterapi.Bytes)
	if raw {
		header.Set("Content-Type", "application/octet-stream")
	} else if in != nil {
		var err error
		if body, err = json.Marshal(in); err != nil {
			return nil, err
		}
		header.Set("Content-Type", "application/json")
	}
	if c.Login != nil {
		header.Set(tokenHeader, c.Login.Provider.Token())
		header.Set("User-Agent", c.Login.Provider.UserAgent.Join())
	}
	maps.Copy(header, c.Header)
	for i := 0; i+1 < len(headers); i += 2 {
		header.Set(headers[i], headers[i+1])
	}
	res, err := c.do(ctx, method, path, body, header)
	if !HasStatus(err, http.StatusUnauthorized) || c.Login == nil || c.Login.Provider.ReauthFunc == nil {
		return res, err
	}
	if err := c.Login.Provider.Reauthenticate(ctx, header.Get(tokenHeader)); err != nil {
		return nil, Doing("log in again", err)
	}
	header.Set(tokenHeader, c.Login.Provider.Token())
	return c.do(ctx, method, path, body, header)
}

func (c *Conn) do(ctx context.Context, method, path string, body []byte, header http.Header) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, c.Base+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header = header.Clone()
	res, err := c.HTTP.Do(req)
	if err != nil {
		return nil, c.Explain(err)
	}
	if res.StatusCode/100 == 2 {
		return res, nil
	}
	defer res.Body.Close()
	text, err := io.ReadAll(io.LimitReader(res.Body, maxErrorBody))
	if err != nil {
		return nil, fmt.Errorf("read the node's response: %w", err)
	}
	return nil, newError(res.StatusCode, res.Header, text)
}

// Explain says what to do when the node does not answer.
func (c *Conn) Explain(err error) error {
	switch {
	case c.socket == "":
	case errors.Is(err, os.ErrNotExist), errors.Is(err, syscall.ECONNREFUSED):
		return unreachable{fmt.Errorf("no node is listening on %s: start one with `kilonova node run`, or pass its --data-dir", c.socket)}
	case errors.Is(err, os.ErrPermission):
		return fmt.Errorf("permission denied on %s: run this command as root", c.socket)
	}
	return Explain(err)
}
