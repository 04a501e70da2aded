package client

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/kilonova/kilonova/client/cloudconfig"
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

const (
	// searchTimeout covers a TLS handshake and the 2 s for which /readyz waits for a quorum.
	searchTimeout = 4 * time.Second

	// fallbackLife is how long later commands start with the node that replaced auth_url's.
	fallbackLife = 5 * time.Minute

	// maxNodes bounds how many addresses are taken from each source.
	maxNodes = 16
)

// route is a way to reach the API: an address, and the name that the certificate there must have.
type route struct {
	Address string `json:"address"`
	Name    string `json:"name"`
}

// nodeSet knows the nodes that serve the same API as auth_url, and which of them is in use. It is
// safe for concurrent use.
type nodeSet struct {
	origin route           // that of auth_url
	direct *http.Transport // has the user's TLS settings
	ca     []byte          // the subject of the cluster's CA; nil if those settings do not tell it
	listed []string        // the addresses in clouds.yaml
	path   string          // of the cache; empty if there is none

	searchTimeout time.Duration

	mu         sync.Mutex
	cache      nodeCache
	inUse      route
	transports map[route]*http.Transport
}

// newNodeSet returns nil if credentials could reach an unverified host through failover, or if
// auth_url does not look like Kilonova's.
func newNodeSet(creds *cloudconfig.Cloud, direct *http.Transport) *nodeSet {
	at, err := url.Parse(creds.Auth.IdentityEndpoint)
	if err != nil || at.Scheme != "https" || creds.TLS.InsecureSkipVerify || !strings.HasPrefix(at.Path, "/identity") {
		return nil
	}
	s := &nodeSet{
		origin: route{at.Host, at.Hostname()}, direct: direct, listed: apiAddresses(creds.Nodes()), path: nodeCachePath(at.Host),
	}
	s.ca, s.searchTimeout = soleClusterCA(direct.TLSClientConfig.RootCAs), searchTimeout
	s.cache, s.inUse, s.transports = readNodeCache(s.path), s.origin, map[route]*http.Transport{s.origin: direct}
	if left := time.Until(s.cache.Until); left > 0 && left <= fallbackLife && slices.Contains(s.routes(nil), s.cache.Fallback) {
		s.inUse = s.cache.Fallback
	}
	return s
}

// apiAddresses adds the API's port to addresses that have none, and drops what is no address.
func apiAddresses(texts []string) []string {
	var out []string
	for _, text := range texts[:min(len(texts), maxNodes)] {
		if _, err := netip.ParseAddr(text); err == nil || !strings.Contains(text, ":") {
			text = net.JoinHostPort(text, strconv.Itoa(cluster.APIPort))
		}
		if u, err := url.Parse("https://" + text); err == nil && u.Host == text && u.Hostname() != "" {
			out = append(out, text)
		}
	}
	return out
}

// routes lists the routes to the addresses that are not excluded. A node must show a certificate
// for auth_url's host. One for its own address is enough only if it is from this cluster's CA,
// because any other CA may also certify whoever gets that address next.
func (s *nodeSet) routes(excluded []string) []route {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []route
	add := func(r route) {
		if !slices.Contains(excluded, r.Address) && !slices.Contains(out, r) {
			out = append(out, r)
		}
	}
	add(s.origin)
	for _, address := range slices.Concat(s.cache.Nodes, s.listed) {
		add(route{address, s.origin.Name})
		if s.ca != nil {
			add(route{address, (&url.URL{Host: address}).Hostname()})
		}
	}
	return out
}

// serves reports whether a URL's host is one of the nodes. The catalog names the node that handled
// the login.
func (s *nodeSet) serves(host string) bool {
	return slices.ContainsFunc(s.routes(nil), func(r route) bool { return r.Address == host })
}

func (s *nodeSet) current() route {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.inUse
}

func (s *nodeSet) use(r route) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inUse, s.cache.Fallback, s.cache.Until = r, r, time.Now().Add(fallbackLife)
	s.cache.write(s.path)
}

func (s *nodeSet) transport(r route) *http.Transport {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.transports[r] == nil {
		t := s.direct.Clone()
		t.TLSClientConfig.ServerName = r.Name
		if r.Name != s.origin.Name {
			t.TLSClientConfig.VerifyConnection = issuedBy(s.ca)
		}
		s.transports[r] = t
	}
	return s.transports[r]
}

func (s *nodeSet) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, t := range s.transports {
		t.CloseIdleConnections()
	}
}

// probe returns the status of a health endpoint, or 0 if no verified server answers in time. It
// sends no credentials.
func (s *nodeSet) probe(ctx context.Context, r route, path string, timeout time.Duration) int {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+r.Address+path, nil)
	if err != nil {
		return 0
	}
	res, err := s.transport(r).RoundTrip(req)
	if err != nil {
		return 0
	}
	drain(res.Body)
	return res.StatusCode
}

// find asks all other nodes at once and returns the first that is ready. If none is, and mustBeReady
// is false, it returns one that is running.
func (s *nodeSet) find(ctx context.Context, excluded []string, mustBeReady bool) (best route, found bool) {
	type answer struct {
		route  route
		status int
	}
	routes := s.routes(excluded)
	answers := make(chan answer, len(routes))
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	for _, r := range routes {
		wg.Go(func() { answers <- answer{r, s.probe(ctx, r, "/readyz", s.searchTimeout)} })
	}
	for range routes {
		switch a := <-answers; a.status {
		case http.StatusOK:
			return a.route, true
		case http.StatusServiceUnavailable, http.StatusTooManyRequests:
			best, found = a.route, !mustBeReady
		}
	}
	return best, found
}

// learn asks the node in use for the addresses of other nodes, and caches them for later commands.
// A failure is no error: other clouds do not have this route.
func (s *nodeSet) learn(ctx context.Context, token string) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	r := s.current()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+r.Address+clusterapi.Path+clusterapi.ListAddresses.Path, nil)
	if err != nil {
		return
	}
	req.Header.Set(tokenHeader, token)
	req.Header.Set(ConsistencyHeader, "stale") // The login has just brought this node up to date.
	res, err := s.transport(r).RoundTrip(req)
	if err != nil {
		return
	}
	defer drain(res.Body)
	var body struct{ Addresses []string }
	if res.StatusCode != http.StatusOK || json.NewDecoder(io.LimitReader(res.Body, maxErrorBody)).Decode(&body) != nil {
		return
	}
	learned := apiAddresses(body.Addresses)
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(learned) == 0 || slices.Equal(learned, s.cache.Nodes) || len(s.cache.Nodes) == 0 && slices.Equal(learned, []string{s.origin.Address}) {
		return
	}
	// The catalog of this login names the node in use, which must stay in the set for this command.
	s.listed = append(s.listed, r.Address)
	s.cache.Nodes = learned
	s.cache.write(s.path)
}
