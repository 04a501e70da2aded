package localguests

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/coder/websocket"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/guestio"
	"github.com/kilonova/kilonova/virt"
)

// Path is the prefix of the routes. Only the command line of the same release uses them.
const Path = "/local/"

const (
	driverTimeout = time.Minute      // libvirt needs 10 seconds or more to kill a frozen QEMU
	pressEvery    = 10 * time.Second // A guest that is booting misses the power button.
	pollEvery     = 500 * time.Millisecond
	shortID       = 8 // characters
)

// Server serves the guests of this host to root.
type Server struct {
	ClusterID string
	Driver    virt.Driver
	Consoles  *guestio.Service
	Stops     *Stops
	Frozen    func(cluster.InstanceID) bool // by the end of the node's lease
}

// guest is a domain of this cluster. Its names are empty if the last known state lacks it.
type guest struct {
	ID          cluster.InstanceID `json:"id"`
	Name        string             `json:"name"`
	Project     string             `json:"project"`
	State       string             `json:"state"`
	Addresses   []string           `json:"addresses"`
	StopPending bool               `json:"stop_pending"`
	Warning     string             `json:"warning,omitempty"`

	domain virt.Domain
}

// Handler returns the routes. It authenticates nobody.
func (s *Server) Handler() http.Handler {
	mux := http.NewServeMux()
	handle := func(method, path string, serve func(http.ResponseWriter, *http.Request) error) {
		mux.HandleFunc(method+" "+Path+path, func(w http.ResponseWriter, r *http.Request) {
			if err := serve(w, r); err != nil { // Root may read any error.
				w.Header().Set("X-Kilonova-Error", err.Error())
				rest.Reply(w, http.StatusConflict, map[string]any{"error": map[string]string{"message": err.Error()}})
			}
		})
	}
	handle(http.MethodGet, "guests", func(w http.ResponseWriter, r *http.Request) error {
		all, err := s.list(r.Context())
		if err == nil {
			rest.Reply(w, http.StatusOK, all)
		}
		return err
	})
	handle(http.MethodGet, "console-log", s.consoleLog)
	handle(http.MethodGet, "console", s.console)
	handle(http.MethodPost, "stop", s.stop)
	return mux
}

func (s *Server) list(ctx context.Context) ([]guest, error) {
	ctx, cancel := context.WithTimeout(ctx, driverTimeout)
	defer cancel()
	domains, err := s.Driver.Domains(ctx)
	if err != nil {
		return nil, err
	}
	view, _ := s.Stops.cluster.Latest()
	all := []guest{}
	for _, d := range domains {
		if d.Stamp.Cluster == s.ClusterID {
			all = append(all, s.describe(view, d))
		}
	}
	slices.SortFunc(all, func(a, b guest) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	return all, nil
}

var states = map[virt.Power]string{
	virt.PowerRunning: "running", virt.PowerPaused: "paused", virt.PowerOff: "off", virt.PowerCrashed: "crashed",
}

func (s *Server) describe(view *cluster.View, d virt.Domain) guest {
	g := guest{ID: d.ID, State: cmp.Or(states[d.Power], "unknown"), Addresses: []string{}, domain: d}
	switch {
	case d.Saved:
		g.State = "suspended"
	case d.Power != virt.PowerOff && s.Frozen(d.ID):
		g.State = "frozen"
	case d.Moving:
		g.State = "migrating"
	}
	in, ok := view.Instance(d.ID)
	if !ok {
		return g
	}
	g.Name, g.StopPending = in.Spec.Name, s.Stops.Pending(in)
	if p, ok := view.Project(in.Project); ok {
		g.Project = p.Name
	}
	for _, id := range in.Ports {
		g.Addresses = append(g.Addresses, view.ObservedAddresses(id)...)
		if p, ok := view.Port(id); ok {
			for _, ip := range p.FixedIPs {
				g.Addresses = append(g.Addresses, ip.Address)
			}
		}
	}
	return g
}

// find looks a guest up by its ID, its name or the start of its ID.
func (s *Server) find(ctx context.Context, ref string) (guest, error) {
	all, err := s.list(ctx)
	if err != nil {
		return guest{}, err
	}
	var found []guest
	for _, g := range all {
		if string(g.ID) == ref {
			return g, nil
		}
		if ref != "" && g.Name == ref || len(ref) >= shortID && strings.HasPrefix(string(g.ID), ref) {
			found = append(found, g)
		}
	}
	switch len(found) {
	case 0:
		return guest{}, cluster.Errorf(cluster.NotFound, "This host has no guest %q.", ref)
	case 1:
		return found[0], nil
	}
	return guest{}, cluster.Errorf(cluster.Conflict, "Several guests of this host match %q. Give the ID of one.", ref)
}

func (s *Server) consoleLog(w http.ResponseWriter, r *http.Request) error {
	g, err := s.find(r.Context(), r.FormValue("guest"))
	if err != nil {
		return err
	}
	lines, err := strconv.Atoi(r.FormValue("lines"))
	if err != nil || lines < 0 {
		return cluster.Errorf(cluster.Invalid, "The number of lines must be 0 or more.")
	}
	text, err := s.Consoles.Console(r.Context(), &cluster.Instance{ID: g.ID, Node: s.Stops.node}, cmp.Or(lines, -1))
	if err == nil {
		rest.Reply(w, http.StatusOK, text)
	}
	return err
}

func (s *Server) console(w http.ResponseWriter, r *http.Request) error {
	g, err := s.find(r.Context(), r.FormValue("guest"))
	if err != nil {
		return err
	}
	if g.State == "frozen" {
		return cluster.Errorf(cluster.Conflict, "The guest is frozen until this node has a lease again. Only its console log can be read.")
	}
	console, err := s.Consoles.Local().Dial(r.Context(), g.ID, cluster.ConsoleKind(r.FormValue("kind")))
	if err != nil {
		return err
	}
	defer console.Close()
	ws, err := websocket.Accept(w, r, &websocket.AcceptOptions{Subprotocols: []string{"binary"}})
	if err != nil {
		return nil // Accept has answered.
	}
	s.Stops.log.Info("root opened a console on this host", "instance", g.ID)
	client := websocket.NetConn(r.Context(), ws, websocket.MessageBinary)
	var wg sync.WaitGroup
	wg.Go(func() {
		_, _ = io.Copy(console, client) // The end of either side ends the session.
		console.Close()
	})
	_, _ = io.Copy(client, console)
	client.Close()
	wg.Wait()
	return nil
}

func (s *Server) stop(w http.ResponseWriter, r *http.Request) error {
	g, err := s.find(r.Context(), r.FormValue("guest"))
	if err != nil {
		return err
	}
	limit, err := time.ParseDuration(r.FormValue("timeout"))
	how := virt.Shutdown
	switch {
	case err != nil || limit <= 0:
		return cluster.Errorf(cluster.Invalid, "The timeout must be longer than 0.")
	case r.FormValue("force") == "true" || g.State == "crashed":
		how = virt.Destroy
	case g.State != "running" && g.State != "off":
		return cluster.Errorf(cluster.Conflict, "The guest is %s, so it cannot shut down. --force powers it off, and its memory is lost.", g.State)
	}
	warning := ""
	if err := s.Stops.add(g.ID, g.domain.Stamp.Epoch); err != nil {
		s.Stops.log.Warn("failed to save a stop on this host, will retry", "instance", g.ID, "err", err)
		warning = "The stop could not be saved, so the guest may start again if the daemon restarts before there is a quorum: " + err.Error()
	}
	s.Stops.log.Info("root stops a guest on this host", "instance", g.ID, "force", how == virt.Destroy)
	if g, err = s.powerOff(r.Context(), g, how, time.Now().Add(limit)); err == nil {
		g.Warning = warning
		rest.Reply(w, http.StatusOK, g)
	}
	return err
}

// powerOff stops a guest, and returns it when it is off.
func (s *Server) powerOff(ctx context.Context, g guest, how virt.StopMode, deadline time.Time) (_ guest, err error) {
	var pressed time.Time
	for {
		if g, err = s.find(ctx, string(g.ID)); err != nil || g.State == "off" {
			return g, err
		}
		if !pressed.IsZero() && time.Now().After(deadline) || how == virt.Shutdown && g.State == "frozen" {
			return g, cluster.Errorf(cluster.Conflict, "The guest has not shut down, and is %s. --force powers it off. "+
				"Otherwise the cluster stops it as soon as it has a quorum.", g.State)
		}
		if time.Since(pressed) >= pressEvery {
			call, cancel := context.WithTimeout(ctx, driverTimeout)
			err, pressed = s.Driver.Stop(call, g.ID, how), time.Now()
			cancel()
			if err != nil && !errors.Is(err, virt.ErrNotRunning) {
				return g, err
			}
		}
		if !backoff.Sleep(ctx, pollEvery) {
			return g, ctx.Err()
		}
	}
}
