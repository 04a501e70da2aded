// Package metadata serves Nova's metadata API to the guests of one node.
//
// It answers from the node's latest view, so it needs no quorum except to store a posted password.
// The caller identifies the guest by its port, and nothing in a request can select another one.
// The documents are those of the config drive, but current, and without the administrator's password.
package metadata

import (
	"log/slog"
	"net/http"
	"path"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/node/reconcile"
)

// Config is what the service needs.
type Config struct {
	Node    cluster.NodeID
	Cluster loop.Replica
	Log     *slog.Logger
}

// Service is the metadata API. It is safe for concurrent use.
type Service struct{ cfg Config }

// New returns a service.
func New(cfg Config) *Service {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	return &Service{cfg}
}

// Handler returns the API as the guest at a port sees it. Every request gets a 404 unless the port
// belongs to an instance that is on this node or is moving to it.
func (s *Service) Handler(port string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.serve(w, r, cluster.PortID(port)) })
}

func (s *Service) serve(w http.ResponseWriter, r *http.Request, port cluster.PortID) {
	view, _ := s.cfg.Cluster.Latest()
	in, ok := s.instanceAt(view, port)
	if !ok {
		http.NotFound(w, r)
		return
	}
	// As in Nova, slashes at the end and repeated ones do not matter, and "/ec2" is optional.
	parts := strings.FieldsFunc(path.Clean("/"+r.URL.Path), func(c rune) bool { return c == '/' })
	if len(parts) == 3 && parts[0] == "openstack" && hasPassword(parts[1]) && parts[2] == "password" {
		s.servePassword(w, r, in)
		return
	}
	meta, err := reconcile.Metadata(in, view, s.cfg.Node)
	meta.AdminPass = "" // Any process in the guest could read it.
	var body []byte
	switch {
	case err != nil:
	case len(parts) > 0 && parts[0] == "openstack":
		body, ok, err = openStackItem(meta, parts[1:])
	case len(parts) > 0 && parts[0] == "ec2":
		parts = parts[1:]
		fallthrough
	default:
		body, ok = ec2Item(ec2Tree(meta, in, view), parts)
	}
	switch {
	case err != nil:
		s.cfg.Log.Debug("failed to describe an instance to its guest", "instance", in.ID, "err", err)
		http.Error(w, "The metadata is not available. Try again later.", http.StatusServiceUnavailable)
	case !ok:
		http.NotFound(w, r) // also for the PUT with which EC2's clients ask for a token
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		w.Header().Set("Allow", "GET, HEAD")
		http.Error(w, "The metadata is read-only.", http.StatusMethodNotAllowed)
	case len(parts) > 0 && strings.HasSuffix(parts[len(parts)-1], ".json"):
		send(w, "application/json", body)
	default:
		send(w, plainText, body)
	}
}

func (s *Service) instanceAt(view *cluster.View, id cluster.PortID) (*cluster.Instance, bool) {
	if view == nil {
		return nil, false
	}
	port, ok := view.Port(id)
	if !ok {
		return nil, false
	}
	in, ok := view.InstanceBehind(port)
	if !ok {
		return nil, false
	}
	return in, in.Node == s.cfg.Node || in.Op != nil && in.Op.Move != nil && in.Op.Move.To == s.cfg.Node
}

const plainText = "text/plain; charset=UTF-8"

// send states the length, because small clients such as CirrOS's do not all read chunks.
func send(w http.ResponseWriter, contentType string, body []byte) {
	w.Header().Set("Content-Type", contentType)
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	_, _ = w.Write(body) // The guest has gone.
}

func listing(names []string) []byte { return []byte(strings.Join(names, "\n")) }
