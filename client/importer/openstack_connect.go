package importer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack"
	"github.com/gophercloud/gophercloud/v2/openstack/identity/v3/tokens"

	"github.com/kilonova/kilonova/client"
)

// This file connects to another OpenStack cloud, and outlasts its faults.

// sourceCloud is a login to the OpenStack cloud from which servers are imported.
type sourceCloud struct {
	*client.Cloud
	name    string // in clouds.yaml
	tempDir string

	mu                   sync.Mutex
	loggedIn             time.Time
	lacksImageProperties bool // Nova is older than microversion 2.98.
}

// sourceAttempts is how often a request that can be repeated is sent to a source that fails.
const sourceAttempts = 6

// sourcePause is the wait after the first failure. It grows with the square of their number.
var sourcePause = 250 * time.Millisecond

// connectOpenStack logs in to the source. Its timeout limits the wait for each further byte of an answer.
func (s Source) connectOpenStack(ctx context.Context) (*sourceCloud, error) {
	scheme, name, _ := strings.Cut(s.Location, "://")
	if !strings.EqualFold(scheme, "openstack") || name == "" {
		return nil, wrongOption("give the source as openstack://CLOUD, with the cloud's name in clouds.yaml")
	}
	login, err := s.LogIn(name)
	if err != nil {
		return nil, fmt.Errorf("cannot read the source openstack://%s: %w", name, err)
	}
	source, provider := &sourceCloud{Cloud: login, name: name, tempDir: s.TempDir, loggedIn: time.Now()}, login.Provider
	if s.Timeout > 0 {
		provider.HTTPClient.Transport = stallTransport{provider.HTTPClient.Transport, s.Timeout}
	}
	provider.RetryFunc = func(ctx context.Context, method, _ string, _ *gophercloud.RequestOpts, err error, failures uint) error {
		if method == http.MethodPost {
			return err
		}
		return source.pauseAfter(ctx, err, failures)
	}
	if result, ok := provider.GetAuthResult().(interface {
		ExtractServiceCatalog() (*tokens.ServiceCatalog, error)
	}); ok {
		catalog, err := result.ExtractServiceCatalog()
		provider.EndpointLocator = login.Settings.Locator(source.strictLocator(ctx, catalog))
		return source, err
	}
	return source, nil
}

// pauseAfter waits before a failed request is repeated. It returns the error if that is final.
func (c *sourceCloud) pauseAfter(ctx context.Context, err error, failures uint) error {
	_, silent := errors.AsType[net.Error](err)
	answer, _ := errors.AsType[gophercloud.ErrUnexpectedResponseCode](err)
	passing := silent || errors.Is(err, io.ErrUnexpectedEOF) || answer.Actual == http.StatusTooManyRequests || answer.Actual >= http.StatusInternalServerError
	if !passing || failures >= sourceAttempts || ctx.Err() != nil {
		return err
	}
	c.Note("A request to the source failed, and is repeated: %v", client.Explain(err))
	return client.Sleep(ctx, time.Duration(failures*failures)*sourcePause)
}

// strictLocator reports a service as absent only if the region has none, and not if it has another interface or
// version. It asks each service for its versions once.
func (c *sourceCloud) strictLocator(ctx context.Context, catalog *tokens.ServiceCatalog) gophercloud.EndpointLocator {
	var found sync.Map
	return func(o gophercloud.EndpointOpts) (string, error) {
		if address, ok := found.Load(o.Type); ok {
			return address.(string), nil
		}
		address, err := openstack.V3Endpoint(ctx, c.Provider, catalog, o)
		if err == nil {
			found.Store(o.Type, address)
		} else if _, absent := errors.AsType[*gophercloud.ErrEndpointNotFound](err); absent {
			inRegion := func(e tokens.Endpoint) bool { return o.Region == "" || e.Region == o.Region || e.RegionID == o.Region }
			for _, entry := range catalog.Entries {
				if slices.Contains(o.Types(), entry.Type) && slices.ContainsFunc(entry.Endpoints, inRegion) {
					return "", fmt.Errorf("it is listed, but has no %s endpoint with version %d of its API", o.Availability, o.Version)
				}
			}
		}
		return address, err
	}
}

// stallTransport fails the read of a response that makes no progress.
type stallTransport struct {
	next  http.RoundTripper
	limit time.Duration
}

// CloseIdleConnections passes the call on, as http.Client does.
func (t stallTransport) CloseIdleConnections() {
	(&http.Client{Transport: t.next}).CloseIdleConnections()
}

// RoundTrip sends a request.
func (t stallTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancel(req.Context())
	res, err := t.next.RoundTrip(req.WithContext(ctx))
	if err != nil {
		cancel()
		return nil, err
	}
	res.Body = stallBody{res.Body, t.limit, cancel}
	return res, nil
}

type stallBody struct {
	body   io.ReadCloser
	limit  time.Duration
	cancel func()
}

func (b stallBody) Read(data []byte) (int, error) {
	timer := time.AfterFunc(b.limit, b.cancel)
	n, err := b.body.Read(data)
	if !timer.Stop() {
		err = fmt.Errorf("the source has sent nothing for %v: %w", b.limit, os.ErrDeadlineExceeded)
	}
	return n, err
}

func (b stallBody) Close() error {
	defer b.cancel()
	return b.body.Close()
}
