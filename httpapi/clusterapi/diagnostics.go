package clusterapi

import (
	"bytes"
	"context"
	"io"
	"mime"
	"net/http"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/verify"
)

// NewVerification is the body of a request for a verification, below the key "verification".
type NewVerification verify.Options

// Verification is the state of this node's latest verification of the cluster.
type Verification verify.Report

// Diagnostics verifies the cluster from this node, and describes this node's host.
type Diagnostics interface {
	// StartVerification acts with an administrator's token. It is refused with Conflict while one is running.
	StartVerification(token string, o verify.Options) error

	// Verification returns the latest report since the node started, or nil.
	Verification() *verify.Report

	// CancelVerification ends a running verification, which then cleans up.
	CancelVerification()

	// WriteSupportBundle returns the name of the archive that it has written.
	WriteSupportBundle(ctx context.Context, to io.Writer) (name string, err error)
}

func (s *server) diagnosticRoutes(r chi.Router) {
	r = r.With(func(next http.Handler) http.Handler {
		if s.Diagnostics != nil {
			return next
		}
		return handle(func(*http.Request) (any, error) {
			return nil, cluster.Errorf(cluster.Conflict, "This node has no diagnostics.")
		})
	})
	r.Get("/verification", handle(s.showVerification))
	r.Post("/verification", reply(http.StatusAccepted, s.startVerification))
	r.Post("/verification/cancel", handle(func(*http.Request) (any, error) {
		s.Diagnostics.CancelVerification()
		return nil, nil
	}))
	r.Get("/support-bundle", s.supportBundle)
}

func (s *server) showVerification(*http.Request) (any, error) {
	return map[string]*Verification{"verification": (*Verification)(s.Diagnostics.Verification())}, nil
}

func (s *server) startVerification(r *http.Request) (any, error) {
	body, err := rest.DecodeStrict[struct {
		Options NewVerification `json:"verification"`
	}](r)
	if err != nil {
		return nil, err
	}
	if s.socket {
		return nil, cluster.Errorf(cluster.Invalid, "A verification creates servers, and so needs an administrator's token.")
	}
	if err := s.Diagnostics.StartVerification(r.Header.Get(rest.TokenHeader), verify.Options(body.Options)); err != nil {
		return nil, err
	}
	return s.showVerification(r)
}

func (s *server) supportBundle(w http.ResponseWriter, r *http.Request) {
	rest.AuditRead(r) // A bundle holds the host's logs, and names from all projects.
	var archive bytes.Buffer
	name, err := s.Diagnostics.WriteSupportBundle(r.Context(), &archive)
	if err != nil {
		rest.NovaErrors.Fail(w, r, err)
		return
	}
	w.Header().Set("Content-Type", "application/gzip")
	w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": name}))
	_, _ = archive.WriteTo(w) // The client notices a broken connection.
}
