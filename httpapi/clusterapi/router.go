package clusterapi

import (
	"context"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/rest/recent"
	"github.com/kilonova/kilonova/httpapi/restore"
)

// Path is where the API is.
const Path = "/cluster/v1"

// Config is what the service needs; all of it must be set.
type Config struct {
	Backend  rest.Backend
	Verifier rest.Verifier
	Self     cluster.NodeID
	Version  string
	Members  Members
	Minter   Minter
	Placer   Placer
	Keysmith KeyGenerator
	Usage    UsageReader

	Recoverer Recoverer
	Quorum    QuorumWatcher // nil: the hosts cannot be listed without a quorum
	Stopper   HostStopper   // nil: the host cannot be prepared for a power-off

	URLs     URLChecker      // nil: webhooks cannot be created
	Stopping <-chan struct{} // is closed to end the event streams; may be nil
	Auditor  rest.Auditor    // of LocalRouter; may be nil
	Log      *slog.Logger    // of LocalRouter; nil: slog's default

	Addresses AddressChecker // nil: a virtual API address is not checked against this node's subnet

	Repositories BackupRepositories // nil: backup targets cannot be added
	Files        BackupBrowser      // nil: files cannot be read from backups
	Volumes      VolumeWriter       // for the data of imports
	Importer     ImportRunner       // nil: this node runs no imports
	Ceph         CephVerifier       // nil: Ceph pools cannot be registered
	Pools        PoolAdder          // nil: directory pools cannot be added
	SAN          SAN                // nil: a SAN cannot be used
	Disks        HostDisks          // nil: the hosts' disks cannot be listed or formatted
	Systems      HostSystems        // nil: the hosts' updates and logs cannot be read
	BMCs         BMCClient          // nil: BMCs cannot be used
	Space        SpaceReader        // nil: shared storage cannot be measured

	Loads  LoadReader    // nil: the list of instances has no usage
	Prober Prober        // nil: an incident begins when gossip reports a node as down
	Guests GuestExecutor // nil: commands cannot be run in guests

	Capacities     CapacityReader // nil: capacities have no history
	DeferredDelete time.Duration  // as in the compute service

	Planner MovePlanner // nil: no moves are suggested

	DryRun DryRunPlacer // nil: clones and restores are accepted even if no node can take them

	Drains DrainPlanner // nil: drains and rolls begin without a check, and wait for no protection

	Certificates CertificateLister // nil: the status does not look at certificates

	Diagnostics Diagnostics // nil: there are no verifications and no support bundles

	Services *Services // nil: no file can be applied
}

// Members knows what is not in the state: who is there and what part they have in Raft.
type Members interface {
	// Members tells of every node that is in the state, in Raft, or heard of.
	Members() map[cluster.NodeID]Member
}

// Member is what is known of a node at the moment.
type Member struct {
	Leader    bool
	Voter     bool
	InRaft    bool // has the log from the leader
	Streams   bool // has the log from one of those in Raft
	Up        bool
	SilentFor time.Duration // of a node that is not up; 0: not known
	RoundTrip time.Duration // from this node; 0: not known
}

// Minter makes join tokens.
type Minter interface {
	// Mint commits a token for so many machines and returns its text, which holds the secret.
	Mint(ctx context.Context, uses int, life time.Duration, zone string) (text string, t cluster.JoinToken, err error)
}

// DryRunPlacer tries placements.
type DryRunPlacer interface {
	// DryRunPlace says where an instance in the view of a fork would go, and reserves nothing.
	DryRunPlace(*cluster.View, *cluster.Instance) (cluster.NodeID, cluster.Explanation)
}

// Placer explains placements.
type Placer interface {
	// Explain says where an instance would go if it were placed now.
	Explain(in *cluster.Instance) cluster.Explanation

	// WithoutNode says where the instances would go that are started elsewhere when a node dies; "": no node has room.
	WithoutNode(node cluster.NodeID) map[cluster.InstanceID]cluster.NodeID

	// NoPlaceForCopy says why no other node can take the copy of an instance's disk now; "" when one can.
	NoPlaceForCopy(in *cluster.Instance) (why string)

	// NoPlaceForVolume says why no node can take a volume that has neither its file nor its copy; "" when one can.
	NoPlaceForVolume(v *cluster.Volume) (why string)

	// Reserve says for the loss of how many nodes room is kept, and whether it is there.
	Reserve() (nodes int, kept bool)
}

type server struct {
	Config
	by     func(*http.Request) cluster.By // who asks
	socket bool                           // it serves the local socket, whose requests have no rest.Caller

	streams streamCounts
	builds  cluster.BuildQueue
	filling fillingCache
	trials  restore.Trials
	tickets *recent.Map[string, *ticket] // of download links

	readingPackage sync.Mutex // held while the package of an upgrade is in memory
	applyingFile   sync.Mutex // held while a cluster file is; see also cluster.FileLock
}

// Router serves the API to callers with a token. Most routes are for administrators only. It
// expects to be mounted at /cluster, behind rest.RequestID.
func Router(c Config) http.Handler {
	s := &server{Config: c, by: caller}
	return s.router(s.authenticate)
}

// LocalRouter serves the API, with its whole path, to whoever can open the socket.
func LocalRouter(c Config) http.Handler {
	r := chi.NewRouter()
	r.Use(rest.Service{Name: "cluster", Errors: rest.NovaErrors, Log: c.Log, Auditor: c.Auditor, Local: true}.Wrap)
	s := &server{Config: c, by: local, socket: true}
	r.Post(Path+"/host-shutdown", handle(s.shutDownHost))
	r.Get(Path+"/backup", s.backup)
	r.Get(Path+"/recovery-keys/{node}", handle(s.showRecoveryKeys))
	r.Get(Path+"/recovery", handle(s.planRecovery))
	r.Post(Path+"/recovery", handle(s.recover))
	r.Mount("/cluster", s.router())
	return r
}

// caller is who proved to be somebody.
func caller(r *http.Request) cluster.By {
	c := rest.CallerFrom(r.Context())
	return cluster.By{Request: c.RequestID, User: c.User.ID, Project: c.ProjectID()}
}

// local is whoever can open the socket.
func local(r *http.Request) cluster.By { return cluster.By{Request: rest.RequestIDOf(r)} }

// scope returns whose objects a request may see: those of all projects for an administrator and on
// the local socket, and otherwise those of the caller's project. It refuses a caller who may not
// read in any project. One with only granted servers reaches only the routes that ask onlyServers.
func (s *server) scope(r *http.Request) (all bool, project cluster.ProjectID, err error) {
	if s.socket {
		return true, "", nil
	}
	c := rest.CallerFrom(r.Context())
	if err := c.RequireReader(); err != nil && !c.OnlyServers() {
		return false, "", err
	}
	return c.Admin(), c.ProjectID(), nil
}

// administrators lets nobody else through.
func (s *server) administrators(next http.Handler) http.Handler {
	if s.socket {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := rest.CallerFrom(r.Context()).RequireAdmin(); err != nil {
			rest.NovaErrors.Fail(w, r, err)
			return
		}
		next.ServeHTTP(w, r)
	})
}

func (s *server) router(guards ...func(http.Handler) http.Handler) http.Handler {
	r := chi.NewRouter()
	s.tickets = recent.New[string, *ticket](maxTickets)
	r.Use(s.redeemTickets)
	r.Use(guards...)
	notFound := s.administrators(http.HandlerFunc(rest.NotFoundPage)).ServeHTTP
	r.NotFound(notFound)
	r.MethodNotAllowed(notFound)
	r.Route("/v1", func(r chi.Router) {
		// These routes need only authentication. Their handlers call scope.
		s.clientRoutes(r)
		r.Get("/addresses", handle(s.listAddresses))
		r.Get("/instances/{instance}/usage", handle(s.instanceUsage))
		r.Get("/instances/{instance}/slowness", handle(s.explainSlowness))
		r.With(rest.WithBodyLimit(maxExecBody)).Post("/instances/{instance}/exec", handle(s.exec))
		r.Get("/server-options", handle(s.serverOptions))
		r.Get("/events", s.events)
		r.Get("/instances", s.withCall(http.StatusOK, (*call).listInstances))
		s.overviewRoutes(r)
		r.Get("/search", s.withCall(http.StatusOK, (*call).search))
		r.Get("/names", s.withCall(http.StatusOK, (*call).listNames))
		r.Get("/tasks", s.withCall(http.StatusOK, (*call).listTasks))
		r.Get("/incidents", s.withCall(http.StatusOK, (*call).listIncidents))
		s.storagePoolRoutes(r)
		s.backupRoutes(r)
		s.serverSnapshotRoutes(r)
		s.protectionRoutes(r)
		s.diskMoveRoutes(r)
		s.volumeImportRoutes(r)
		r.Get("/instances/{instance}/secure-boot-certificates", s.withCall(http.StatusOK, (*call).showCertificates))
		r.Post("/instances/{instance}/secure-boot-certificates", s.withCall(http.StatusAccepted, (*call).enrollCertificates))
		r.Get("/instances/{instance}/devices", s.withCall(http.StatusOK, (*call).showDevices))
		r.Put("/instances/{instance}/devices", s.withCall(http.StatusOK, (*call).changeDevices))

		r = r.With(s.administrators)
		r.Get("/", handle(s.show))
		r.Get("/quorum", handle(s.showQuorum))
		r.Get("/state", handle(s.showState))
		s.nodeRoutes(r)
		r.Get("/usage", handle(s.clusterUsage))
		s.settingsRoutes(r)
		r.Get("/cpu-models", handle(s.cpuModels))
		r.Get("/check", handle(s.check))
		s.networkGrantRoutes(r)
		r.Get("/keys", handle(s.listKeys))
		r.Post("/keys/{keys}/rotate", handle(s.rotateKeys))
		r.Post("/confirm-restore", handle(s.confirmRestore))
		s.cephRoutes(r)
		r.Get("/ceph-pools/{pool}/space", handle(s.cephPoolSpace))
		r.Get("/shared-dir/space", handle(s.sharedDirSpace))
		s.failoverRoutes(r)
		s.rollRoutes(r)
		s.poolDrainRoutes(r)
		s.shutdownRoutes(r)
		s.rebalanceRoutes(r)
		s.deviceRoutes(r)
		s.bmcRoutes(r)
		s.certificateRoutes(r)
		s.diagnosticRoutes(r)
		s.webhookRoutes(r)
		r.Post("/users/{user}/reset-totp", handle(s.resetTOTP))
		s.joinTokenRoutes(r)
		r.Get("/instances/{instance}/placement", handle(s.placement))
		r.Get("/instances/{instance}/replica", handle(s.replica))
		s.diskCopyRoutes(r)
		s.serverAccessRoutes(r)
	})
	return r
}

func (s *server) settingsRoutes(r chi.Router) {
	r.Get("/settings", handle(s.showSettings))
	r.Put("/settings", handle(s.changeSettings))
	s.fileRoutes(r)
}

func (s *server) webhookRoutes(r chi.Router) {
	r.Get("/webhooks", handle(s.listWebhooks))
	r.With(rest.WithBodyLimit(rest.MaxBodyWithCA)).Post("/webhooks", reply(http.StatusCreated, s.createWebhook))
	r.Delete("/webhooks/{webhook}", handle(s.deleteWebhook))
}

// handle turns what a handler returns into the reply. A nil body is 204.
func handle(f func(*http.Request) (any, error)) http.HandlerFunc { return reply(http.StatusOK, f) }

// reply is handle with another status for a body.
func reply(status int, f func(*http.Request) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		body, err := f(r)
		switch {
		case err != nil:
			rest.NovaErrors.Fail(w, r, err)
		case body == nil:
			w.WriteHeader(http.StatusNoContent)
		default:
			rest.Reply(w, status, body)
		}
	}
}

func (s *server) overviewRoutes(r chi.Router) {
	r.Get("/server-tree", s.withCall(http.StatusOK, (*call).serverTree))
	r.Get("/capacity", s.withCall(http.StatusOK, (*call).showCapacity))
	r.Get("/statement", s.withCall(http.StatusOK, (*call).showStatement))
}

// clientRoutes serve what a user needs to set up the command line.
func (s *server) clientRoutes(r chi.Router) {
	r.Get("/ca", handle(s.showCA))
	r.Get("/program", s.sendProgram)
}

func (s *server) protectionRoutes(r chi.Router) {
	r.Get("/instances/{instance}/protection", handle(s.protection))
	r.Put("/instances/{instance}/protection", s.withCall(http.StatusOK, (*call).changeProtection))
	r.With(s.administrators).Put("/projects/{project}/protection", handle(s.changeProjectProtection))
	r.Get("/instances/{instance}/restore-point", s.withCall(http.StatusOK, (*call).showRestorePoint))
	r.Get("/status", s.withCall(http.StatusOK, (*call).showStatus))
	s.snapshotScheduleRoutes(r)
}

func (s *server) joinTokenRoutes(r chi.Router) {
	r.Get("/tokens", handle(s.listTokens))
	r.Post("/tokens", reply(http.StatusCreated, s.createToken))
	r.Delete("/tokens/{token}", handle(s.deleteToken))
}

func (s *server) diskCopyRoutes(r chi.Router) {
	r.Get("/instances/{instance}/copies", handle(s.listCopies))
	r.Delete("/instances/{instance}/copies/{copy}", handle(s.discardCopy))
	r.Post("/instances/{instance}/recover", handle(s.recoverServer))
	r.Get("/volumes/{volume}/copies", handle(s.listVolumeCopies))
	r.Delete("/volumes/{volume}/copies/{copy}", handle(s.discardVolumeCopy))
	r.Post("/volumes/{volume}/recover", handle(s.recoverVolume))
	r.Get("/instances/{instance}/scrub", handle(s.showScrub))
	r.Post("/instances/{instance}/scrub", handle(s.requestScrub))
}

func (s *server) nodeRoutes(r chi.Router) {
	r.Get("/nodes", handle(s.listNodes))
	r.Get("/nodes/{node}", handle(s.showNode))
	r.Post("/nodes/{node}/drain", handle(s.drain(true)))
	r.Get("/nodes/{node}/drain-plan", handle(s.showDrainPlan))
	r.Post("/nodes/{node}/undrain", handle(s.drain(false)))
	r.Post("/nodes/{node}/confirm-dead", handle(s.confirmDead))
	r.Delete("/nodes/{node}", handle(s.removeNode))
	r.Get("/nodes/{node}/loss", handle(s.showHostLoss))
	r.Get("/nodes/{node}/removal", handle(s.removal))
	s.replacementRoutes(r)
	r.Get("/nodes/{node}/disks", handle(s.listHostDisks))
	r.Get("/nodes/{node}/system", handle(s.showHostSystem))
	r.Post("/nodes/{node}/check-updates", handle(s.checkUpdates))
	r.Get("/nodes/{node}/log", handle(s.showHostLog))
	r.Get("/nodes/{node}/usage", handle(s.nodeUsage))
}
