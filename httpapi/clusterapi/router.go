package clusterapi

import (
	"context"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/dryrun"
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
	Contents     PoolMeasurer       // nil: the contents of pools cannot be measured
	Systems      HostSystems        // nil: the hosts' updates and logs cannot be read
	BMCs         BMCClient          // nil: BMCs cannot be used
	Space        SpaceReader        // nil: shared storage cannot be measured

	Loads  LoadReader    // nil: the list of instances has no usage
	Prober Prober        // nil: an incident begins when gossip reports a node as down
	Guests GuestExecutor // nil: commands cannot be run in guests

	Capacities     CapacityReader // nil: capacities have no history
	DeferredDelete time.Duration  // as in the compute service

	Planner MovePlanner // nil: no moves are suggested

	DryRun dryrun.Placer // nil: clones and restores are accepted even if no node can take them

	Drains DrainPlanner // nil: drains and rolls begin without a check, and wait for no protection

	LinkMbit func() int // the speed of the link with this node's address, or 0; may be nil

	// ListedMaxAge reads the maximum age, in seconds, of a project's standby in the cluster that writes
	// to a target, or 0. It may be nil.
	ListedMaxAge func(context.Context, *cluster.View, *cluster.BackupTarget, cluster.ProjectID) (int64, error)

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
	socket bool // it serves the local socket, whose requests have no rest.Caller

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
	s := &server{Config: c}
	return s.router(s.authenticate)
}

// LocalRouter serves the API, with its whole path, to whoever can open the socket.
func LocalRouter(c Config) http.Handler {
	r := chi.NewRouter()
	r.Use(rest.Service{Name: "cluster", Errors: rest.NovaErrors, Log: c.Log, Auditor: c.Auditor, Local: true}.Wrap)
	s := &server{Config: c, socket: true}
	for _, e := range endpoints {
		if e.access == forSocket {
			s.addRoute(r, Path, e)
		}
	}
	r.Mount("/cluster", s.router())
	return r
}

func (s *server) router(middlewares ...func(http.Handler) http.Handler) http.Handler {
	r := chi.NewRouter()
	s.tickets = recent.New[string, *ticket](maxTickets)
	r.Use(s.redeemTickets)
	r.Use(middlewares...)
	r.NotFound(s.notFound)
	r.MethodNotAllowed(s.notFound)
	r.Route("/v1", func(r chi.Router) {
		for _, e := range endpoints {
			if e.access != forSocket {
				s.addRoute(r, "", e)
			}
		}
	})
	return r
}
