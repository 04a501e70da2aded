package metadata

import (
	"context"
	"io"
	"net/http"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/loop"
)

const proposeTimeout = 15 * time.Second

// servePassword shows or stores the encrypted password that os-server-password shows to the user.
func (s *Service) servePassword(w http.ResponseWriter, r *http.Request, in *cluster.Instance) {
	if r.Method == http.MethodGet {
		send(w, plainText, []byte(in.GuestPassword))
		return
	} else if r.Method != http.MethodPost {
		http.Error(w, "GET and POST only are supported.", http.StatusBadRequest)
		return
	}
	switch err := s.storePassword(r, in); {
	case err == nil:
		send(w, plainText, nil)
	case cluster.CodeOf(err) == cluster.Conflict:
		http.Error(w, err.Error(), http.StatusConflict)
	case cluster.CodeOf(err) == cluster.Invalid:
		http.Error(w, err.Error(), http.StatusBadRequest)
	default: // The cause may name nodes, which a guest must not learn.
		s.cfg.Log.Debug("failed to store the password of a guest", "instance", in.ID, "err", err)
		http.Error(w, "The password was not stored. Try again later.", http.StatusServiceUnavailable)
	}
}

// storePassword proposes only what Apply would accept, so that a guest cannot fill the log.
func (s *Service) storePassword(r *http.Request, in *cluster.Instance) error {
	body, err := io.ReadAll(io.LimitReader(r.Body, cluster.MaxGuestPassword+1))
	if err != nil || len(body) == 0 { // An empty password would clear the stored one.
		return cluster.Errorf(cluster.Invalid, "The body of the request must be the password.")
	}
	op := &cluster.SetGuestPassword{ID: in.ID, Password: string(body)}
	if err := op.Check(in); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.Context(), proposeTimeout)
	defer cancel()
	return loop.Propose(ctx, s.cfg.Cluster, op)
}
