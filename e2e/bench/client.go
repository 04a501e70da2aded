package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/gophercloud/gophercloud/v2/openstack/identity/v3/tokens"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/client/cloudconfig"
	"github.com/kilonova/kilonova/e2e/internal/testlogin"
)

const (
	requestTimeout = time.Minute
	microversions  = "compute 2.91, volume 3.70"
)

// nodeClient talks to one node over connections that it keeps. It is safe for concurrent use once it is logged in.
type nodeClient struct {
	http  *http.Client
	url   string
	login cloudconfig.Cloud
	token string
	user  string // ID of who is logged in
	where string // ID of the project

	versions string // in place of microversions
}

// newClient logs in at a node as the administrator of a clouds.yaml.
func newClient(ctx context.Context, cloudsFile, url string) (*nodeClient, error) {
	login, err := testlogin.Read(cloudsFile)
	if err != nil {
		return nil, err
	}
	c := (&nodeClient{login: *login}).at(url)
	return c, c.logIn(ctx)
}

// at gives a client of the same login at another node, with a connection of its own.
func (c *nodeClient) at(url string) *nodeClient {
	transport := &http.Transport{TLSClientConfig: c.login.TLS.Clone(), MaxIdleConnsPerHost: 1}
	other := *c
	other.url, other.http = url, &http.Client{Transport: transport, Timeout: requestTimeout}
	return &other
}

func (c *nodeClient) close() { c.http.CloseIdleConnections() }

// logIn gets a new token.
func (c *nodeClient) logIn(ctx context.Context) error {
	got, err := testlogin.At(ctx, c.http, c.url, c.login)
	if err != nil {
		return err
	}
	user, err := got.Provider.GetAuthResult().(tokens.CreateResult).ExtractUser()
	if err != nil {
		return err
	}
	c.token, c.user, c.where = got.Provider.Token(), user.ID, got.ProjectID()
	return nil
}

func (c *nodeClient) get(ctx context.Context, path string, into any) error {
	return c.send(ctx, http.MethodGet, path, nil, into)
}

func (c *nodeClient) post(ctx context.Context, path string, body, into any) error {
	return c.send(ctx, http.MethodPost, path, body, into)
}

// create posts a request, and repeats it for as long as the node refuses it as overloaded.
func (c *nodeClient) create(ctx context.Context, path string, body any) error {
	for {
		if err := c.post(ctx, path, body, nil); err == nil || !strings.Contains(err.Error(), "This node is overloaded") {
			return err
		}
	}
}

func (c *nodeClient) put(ctx context.Context, path string, body any) error {
	return c.send(ctx, http.MethodPut, path, body, nil)
}

func (c *nodeClient) delete(ctx context.Context, path string) error {
	return c.send(ctx, http.MethodDelete, path, nil, nil)
}

// send sends a request, and decodes the answer unless into is nil. A *[]byte gets it as it is.
func (c *nodeClient) send(ctx context.Context, method, path string, body, into any) error {
	res, err := c.open(ctx, method, path, body)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	answer, err := io.ReadAll(res.Body)
	if raw, ok := into.(*[]byte); ok {
		*raw = answer
	} else if into != nil && err == nil {
		err = json.Unmarshal(answer, into)
	}
	if err != nil {
		return fmt.Errorf("%s %s: read the answer: %w", method, path, err)
	}
	return nil
}

// open sends a request once. It returns a successful response, whose body the caller closes.
func (c *nodeClient) open(ctx context.Context, method, path string, body any) (*http.Response, error) {
	conn := client.Conn{Base: c.url, HTTP: c.http}
	res, err := conn.Open(ctx, method, path, body,
		"X-Auth-Token", c.token, "OpenStack-API-Version", cmp.Or(c.versions, microversions))
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", method, path, err)
	}
	return res, nil
}
