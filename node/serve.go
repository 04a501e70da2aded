package node

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/compute"
	"github.com/kilonova/kilonova/httpapi/consoleproxy"
	"github.com/kilonova/kilonova/httpapi/identity"
	"github.com/kilonova/kilonova/httpapi/image"
	"github.com/kilonova/kilonova/httpapi/image/fetch"
	"github.com/kilonova/kilonova/httpapi/keymanager"
	"github.com/kilonova/kilonova/httpapi/loadbalancer"
	"github.com/kilonova/kilonova/httpapi/network"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/httpapi/placementapi"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/volume"
	"github.com/kilonova/kilonova/internal/hostsystem"
	"github.com/kilonova/kilonova/internal/importjob"
	"github.com/kilonova/kilonova/node/backupfiles"
	"github.com/kilonova/kilonova/node/backups"
	"github.com/kilonova/kilonova/node/events"
	"github.com/kilonova/kilonova/node/guestio"
	"github.com/kilonova/kilonova/node/importjobs"
	"github.com/kilonova/kilonova/node/imports"
	"github.com/kilonova/kilonova/node/localguests"
	"github.com/kilonova/kilonova/node/peernet"
	"github.com/kilonova/kilonova/node/restores"
	"github.com/kilonova/kilonova/node/schedules"
	"github.com/kilonova/kilonova/node/usage"
	"github.com/kilonova/kilonova/placement"
)

// shutdownTimeout is how long requests under way may take when a node stops.
const shutdownTimeout = 5 * time.Second

// servers are what a node answers on.
type servers struct {
	all      []*http.Server
	failed   chan error // holds one
	guests   *guestio.Service
	consoles *consoleproxy.Proxy
	files    *backupfiles.Pool
	usage    *usage.Recorder
	quorum   *events.QuorumWatch
	serveAPI func(net.Listener) error // returns when the listener is closed
	wg       sync.WaitGroup
	after    background
	stopping chan struct{} // closed to end the event streams
}

// background runs work that outlives the request that started it.
type background struct {
	ctx  context.Context
	stop context.CancelFunc
	wg   sync.WaitGroup
}

func (a *background) begin(do func(context.Context)) { a.wg.Go(func() { do(a.ctx) }) }

// serve opens the API, the local socket, and the two HTTP protocols of the peer port.
func (n *node) serve() (*servers, error) {
	origins, err := n.cfg.consoleOrigins()
	if err != nil {
		return nil, err
	}
	s := &servers{failed: make(chan error, 1)}
	s.guests = guestio.New(guestio.Config{Node: n.id.Node, Driver: n.host.driver, Peers: n.transport.client, Log: n.cfg.Log})
	s.consoles = s.guests.NewProxy(n.state, origins)
	s.after.ctx, s.after.stop = context.WithCancel(context.Background())
	api, err := n.cfg.listenAPI()
	if err != nil {
		return nil, fmt.Errorf("open the API: %w", err)
	}
	local, err := n.dir.listenLocal()
	if err != nil {
		api.Close()
		return nil, err
	}
	tokens := identity.NewTokens(n.cfg.TokenLife)
	clusterCfg := n.clusterConfig(tokens)
	s.files = backupfiles.NewPool(n.id.Node, n.cfg.Log)
	clusterCfg.Files = s.files
	n.serveEvents(s, &clusterCfg)
	rescue := newRecovery(n)
	importer := &imports.Writer{Node: n.id.Node, Cluster: n.state, Peers: n.transport.bulk, Path: func(v *cluster.Volume) (string, error) {
		return n.host.volumes.Location(v)
	}}
	clusterCfg.Recoverer, clusterCfg.Guests, clusterCfg.Volumes = rescue, s.guests, importer
	s.usage = n.newUsageRecorder()
	s.after.begin(s.usage.Run)
	reader, loads := usage.NewReader(s.usage, n.members), usage.NewGuestSurvey(s.usage, n.members)
	s.after.begin(loads.Run)
	clusterCfg.Usage, clusterCfg.Prober, clusterCfg.Loads = reader, reader, loads
	n.usage.Store(reader)
	capacities := usage.NewCapacityRecorder(reader, n.transport.client, n.dir.file(capacityFile))
	s.after.begin(capacities.Run)
	clusterCfg.Capacities = capacities
	clusterCfg.Planner = movePlanner{n}
	jobs := importjobs.New(s.after.ctx, importjobs.Config{Node: n.id.Node, Cluster: n.state, DataDir: n.cfg.DataDir, Log: n.cfg.Log})
	s.after.begin(jobs.Run)
	meter := n.newMeter(s)
	clusterCfg.Importer, clusterCfg.Diagnostics = jobs, n.newDiagnostics(s.after.ctx, meter)
	clusterCfg.Services = &clusterapi.Services{Expired: schedules.Expired, OnFork: n.forkedAPI(tokens)}
	public := n.apiHandler(tokens, clusterCfg, s)
	clusterCfg.Services.Public = public
	n.serveAPI(s, public, api)
	streams := newStreams(n.state.raft)
	peers := &http.Server{Handler: peer.Router(peer.Services{
		Agreement: n.state, Pools: n.host.inventory.pools, SAN: n.host.inventory.san, Feeder: streams, Blobs: n.host.images, Consoles: s.guests.Local(), Inside: s.guests.Local(),
		Disks: n.host.operations.source, Landings: n.host.operations.destination, Replicas: n.host.replicas.receiver,
		Promiser: n.host.lease, Power: n.host.power, HostDisks: n.watchDisks(s), Scrubs: n.host.replicas.scrubs(),
		System: n.hostSystem(), Copies: n.host.setAside, Contents: n.poolContents(),
		Imports: importer, Survivor: rescue, Usage: s.usage, GuestLoads: s.usage, Capacities: capacities, Traffic: n.host.networking,
		Resolver: n.host.networking.resolver(), Throughput: meter, Log: n.cfg.Log,
	}), ReadHeaderTimeout: handshakeGrace, ConnContext: withAsker}
	peers.RegisterOnShutdown(streams.end)
	s.start(peers, func() error { return peers.Serve(n.transport.port.Proto(peernet.ProtoHTTP)) })
	join := &http.Server{
		Handler:           peer.JoinRouter(&joinServer{backend: n.state, pause: newJoinLimiter()}, membershipServer{n.state.Local}, n.cfg.Log),
		ReadHeaderTimeout: handshakeGrace, ReadTimeout: joinTimeout, MaxHeaderBytes: 16 << 10,
	}
	strangers := httpapi.LimitListener(httpapi.ShareListener(n.transport.port.Proto(peernet.ProtoJoin), httpapi.JoinShare), maxJoinConnections)
	s.start(join, func() error { return join.Serve(strangers) })
	s.after.begin(n.host.localStops.Run)
	s.after.begin(n.host.inventory.dnsZone.Run)
	socket := &http.Server{Handler: localHandler(clusterCfg, n.localGuests(s.guests), public), ReadHeaderTimeout: handshakeGrace}
	s.start(socket, func() error { return socket.Serve(local) })
	return s, nil
}

// serveAPI serves clients on a listener, and sets s.serveAPI, which serves them on further ones.
func (n *node) serveAPI(s *servers, h http.Handler, first net.Listener) {
	proxies, _ := n.cfg.API.proxies() // Validate has refused bad ones
	public := httpapi.NewServer(proxies.Wrap(h), n.apiTLS(), n.cfg.Log)
	s.serveAPI = func(l net.Listener) error {
		l = httpapi.LimitListener(proxies.ShareListener(l, httpapi.APIShare), httpapi.MaxConnections)
		if n.cfg.APITLS {
			return public.ServeTLS(l, "", "")
		}
		return public.Serve(l)
	}
	s.start(public, func() error { return s.serveAPI(first) })
}

// localHandler is what root reaches over the socket: our own API, and profiles for who looks into a slow node.
func localHandler(c clusterapi.Config, guests, public http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", clusterapi.LocalRouter(c))
	mux.Handle(localguests.Path, guests)
	mux.Handle(importjob.APIHost+"/", public)
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	return mux
}

// maxJoinConnections limits the connections of machines that are not members yet.
const maxJoinConnections = 512

// handshakeGrace bounds how long a request's header may take on the ports that only peers and root reach.
const handshakeGrace = 10 * time.Second

func (n *node) clusterConfig(tokens *identity.Tokens) clusterapi.Config {
	ceph := n.newCephVerifier()
	return clusterapi.Config{
		Backend: n.state, Verifier: tokens, Self: n.id.Node, Version: n.cfg.Version, Pools: n.host.inventory.pools, SAN: n.host.inventory.san,
		Members: n.members, Minter: tokenIssuer{n.state}, Placer: n.state.chooser, Keysmith: keyGenerator{}, Stopper: n.host.power,
		Addresses: n.cfg.bindInterface(), Ceph: ceph, Space: spaceReader{n, ceph}, Repositories: backups.Targets{},
		DeferredDelete: n.cfg.Lifecycle.DeferredDelete, Certificates: certificateLister{n}, DryRun: n.state.chooser, Drains: n.state.chooser,

		BMCs: n.bmcConfig().Client, Disks: n.transport.client, Systems: n.transport.client, Contents: n.transport.client.PoolContents,
		LinkMbit: func() int { return hostsystem.SpeedMbit(netip.MustParseAddr(n.cfg.Bind)) },

		ListedMaxAge: restores.ListedMaxAge,
	}
}

// apiHandler is everything that clients reach.
func (n *node) apiHandler(tokens *identity.Tokens, cluster clusterapi.Config, s *servers) http.Handler {
	return httpapi.New(httpapi.Config{
		Identity: identity.Router(identity.Config{Backend: n.state, Tokens: tokens, NoRescope: n.cfg.NoTokenRescope, Outage: s.quorum}),
		Compute: compute.Router(compute.Config{
			Backend: n.state, Verifier: tokens, Console: s.guests, Liveness: n.members, Log: n.cfg.Log,
			Inside: s.guests, ConsoleURL: consoleproxy.URL, DeferredDelete: n.cfg.Lifecycle.DeferredDelete, Unsuited: placement.Unsuited,
			DryRun: n.state.chooser, Oversized: placement.Oversized, CheckGrowth: n.state.chooser.CheckGrowth,
		}),
		Console: s.consoles,
		Image: image.Router(image.Config{
			Backend: n.state, Verifier: tokens, Node: n.id.Node, Store: n.host.images, Copies: n.host.imageReplicator,
			Fetch: fetch.New(n.cfg.ImportFrom, n.isOurs), Go: s.after.begin,
		}),
		Network: network.Router(network.Config{Backend: n.state, Verifier: tokens, Liveness: n.members}),
		Volume:  volume.Router(volume.Config{Backend: n.state, Verifier: tokens, Node: n.id.Node, Liveness: n.members, Manifests: manifestReader{n.state.Local}}),
		Cluster: clusterapi.Router(cluster),
		Metrics: n.metricsHandler(tokens, cluster, s.usage),
		Health:  health{n.state},
		Manual:  n.cfg.Manual,
		Log:     n.cfg.Log, Observer: n.instruments, Crowd: n.newAdmission(), Auditor: cluster.Auditor,

		LoadBalancer: loadbalancer.Router(n.state, tokens, n.balancerTraffic),
		KeyManager:   keymanager.Router(n.state, tokens),
		Placement:    placementapi.Router(n.state, tokens),
	})
}

// forkedAPI returns the services for dry runs, and for the plans of "kilonova cluster apply". They
// judge requests as the real ones do, and reach no guest.
func (n *node) forkedAPI(tokens *identity.Tokens) func(rest.Backend, http.Handler) http.Handler {
	return func(b rest.Backend, own http.Handler) http.Handler {
		return httpapi.New(httpapi.Config{
			Identity: identity.Router(identity.Config{Backend: b, Tokens: tokens}),
			Compute: compute.Router(compute.Config{
				Backend: b, Verifier: tokens, Liveness: n.members,
				Unsuited: placement.Unsuited, Oversized: placement.Oversized, CheckGrowth: n.state.chooser.CheckGrowth,
			}),
			Network:      network.Router(network.Config{Backend: b, Verifier: tokens}),
			Volume:       volume.Router(volume.Config{Backend: b, Verifier: tokens, Node: n.id.Node, Liveness: n.members}),
			LoadBalancer: loadbalancer.Router(b, tokens, nil), KeyManager: keymanager.Router(b, tokens), Cluster: own,
			Log: slog.New(slog.DiscardHandler),
		})
	}
}

// isOurs tells whether an address is this host's or another member's. Those may answer to each other what they do not to everybody.
func (n *node) isOurs(ip netip.Addr) bool {
	view, _ := n.state.Latest()
	if ip.String() == view.Settings().APIAddress {
		return true
	}
	for m := range view.Nodes() {
		if at, err := netip.ParseAddr(m.Address); err == nil && at.Unmap() == ip || view.LinksOf(m.ID).DataAddress == ip.String() {
			return true
		}
	}
	all, err := net.InterfaceAddrs()
	if err != nil {
		return true
	}
	return slices.ContainsFunc(all, func(a net.Addr) bool {
		p, err := netip.ParsePrefix(a.String())
		return err == nil && p.Addr().Unmap() == ip
	})
}

// apiTLS gives the API its certificate, anew for each connection, so that a renewed one is used at once.
func (n *node) apiTLS() *tls.Config {
	if !n.cfg.APITLS {
		return nil
	}
	return &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: n.apiCertificate}
}

// start runs a server until close.
func (s *servers) start(server *http.Server, serve func() error) {
	s.all = append(s.all, server)
	s.wg.Go(func() {
		if err := serve(); err != nil && !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, net.ErrClosed) {
			select {
			case s.failed <- err:
			default:
			}
		}
	})
}

// close lets requests under way finish, for a while, and waits for the servers.
func (s *servers) close() {
	ctx, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
	defer cancel()
	close(s.stopping)
	var wg sync.WaitGroup
	wg.Go(func() { // Shutdown does not close hijacked connections, such as consoles.
		s.consoles.Close()
		s.guests.Close()
	})
	wg.Go(s.files.Close)
	for _, server := range s.all {
		wg.Go(func() {
			if server.Shutdown(ctx) != nil {
				server.Close()
			}
		})
	}
	wg.Wait()
	s.after.stop()
	s.after.wg.Wait()
	s.wg.Wait()
}
