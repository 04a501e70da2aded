package crash

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/e2e/internal/audit"
	"github.com/kilonova/kilonova/e2e/internal/testlogin"
)

const (
	tryTimeout   = 8 * time.Second // a node answers within 5 seconds, whatever happens
	askTimeout   = electTimeout    // nobody answers while there is no leader
	askPause     = 100 * time.Millisecond
	microversion = "compute 2.93, volume 3.59"
)

// apiClient asks whichever node answers, and repeats a request with an unknown outcome under the
// same key. It is safe for concurrent use once it is logged in.
type apiClient struct {
	cluster *testCluster
	http    *http.Client
	token   string
	project string
	next    atomic.Int64
}

func newClient(t *testCluster) *apiClient { return &apiClient{cluster: t} }

func (c *apiClient) close() {
	if c.http != nil {
		c.http.CloseIdleConnections()
	}
}

// logIn reads clouds.yaml and gets a token.
func (c *apiClient) logIn(ctx context.Context, cloudsFile string) error {
	settings, err := testlogin.Read(cloudsFile)
	if err != nil {
		return err
	}
	c.http = &http.Client{Timeout: tryTimeout, Transport: &http.Transport{TLSClientConfig: settings.TLS}}
	login, err := testlogin.At(ctx, c.http, c.cluster.peers[0].URL(), *settings)
	if err != nil {
		return err
	}
	c.token, c.project = login.Provider.Token(), login.ProjectID()
	return nil
}

// request is one call of the API.
type request struct {
	method, path string
	body         any    // clusterapi.Bytes is sent as it is
	key          string // under which it is repeated
}

// notYet is what is said of a server's node, or of one that it is to go to, that was killed a moment ago for another trial's sake and is not back: with
// 409, and with 400 of a live migration.
const notYet = "is unavailable at this time"

// isUnknown reports whether a refusal leaves open what was done, or says to come again.
func isUnknown(no *client.Error) bool {
	return client.HasStatus(no, http.StatusConflict, http.StatusBadRequest) && bytes.Contains(no.Body, []byte(notYet)) ||
		client.HasStatus(no, http.StatusServiceUnavailable, http.StatusGatewayTimeout, http.StatusBadGateway)
}

// ask asks one node after the other until one knows. The answer is decoded into into, unless that
// is nil. A refusal wraps a *client.Error.
func (c *apiClient) ask(ctx context.Context, method, path string, body, into any) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	r := request{method, path, body, ""}
	if method != http.MethodGet {
		r.key = rand.Text()
	}
	for mayBeDone := false; ; {
		via := c.cluster.peers[int(c.next.Add(1))%len(c.cluster.peers)]
		err := c.try(ctx, via, r, into)
		no, answered := errors.AsType[*client.Error](err)
		if mayBeDone && method == http.MethodDelete && client.IsMissing(err) {
			return nil // An attempt whose answer was lost has deleted it.
		}
		if err == nil || answered && !isUnknown(no) {
			return err
		}
		mayBeDone = mayBeDone || !answered || no.Status >= http.StatusInternalServerError
		if !pause(ctx, askPause) {
			return fmt.Errorf("%s %s: %w", method, path, err)
		}
	}
}

// try asks one node once.
func (c *apiClient) try(ctx context.Context, via *peer, r request, into any) error {
	headers := []string{"X-Auth-Token", c.token, "OpenStack-API-Version", microversion}
	if r.key != "" {
		headers = append(headers, "Idempotency-Key", r.key)
	}
	conn := client.Conn{Base: via.URL(), HTTP: c.http}
	_, err := conn.Send(ctx, r.method, r.path, r.body, into, headers...)
	if no, ok := errors.AsType[*client.Error](err); ok {
		return fmt.Errorf("%d %w", no.Status, err)
	}
	return err
}

func (c *apiClient) get(ctx context.Context, path string, into any) error {
	return c.ask(ctx, http.MethodGet, path, nil, into)
}

func (c *apiClient) post(ctx context.Context, path string, body, into any) error {
	return c.ask(ctx, http.MethodPost, path, body, into)
}

func (c *apiClient) nodes(ctx context.Context) ([]audit.Machine, error) {
	var got struct{ Nodes []audit.Machine }
	err := c.get(ctx, "/cluster/v1/nodes", &got)
	return got.Nodes, err
}

// nodesAt gives the nodes as one of them sees them.
func (c *apiClient) nodesAt(ctx context.Context, via *peer) ([]audit.Machine, error) {
	var got struct{ Nodes []audit.Machine }
	err := c.try(ctx, via, request{method: http.MethodGet, path: "/cluster/v1/nodes"}, &got)
	return got.Nodes, err
}

func (c *apiClient) server(ctx context.Context, id string) (*audit.Server, error) {
	var got struct{ Server audit.Server }
	err := c.get(ctx, "/compute/v2.1/servers/"+id, &got)
	return &got.Server, err
}
