package clusterapi

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/hostsystem"
)

// rollPackage starts an upgrade to the package in the request's body, once every host has accepted it.
func (s *server) rollPackage(w http.ResponseWriter, r *http.Request) {
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(importTimeout)) // A test's recorder has none.
	reply(http.StatusAccepted, func(r *http.Request) (any, error) {
		data, err := io.ReadAll(http.MaxBytesReader(w, r.Body, hostsystem.MaxPackageBytes))
		if err != nil {
			return nil, cluster.Errorf(cluster.Invalid, "The package is incomplete, or larger than %d MiB.", hostsystem.MaxPackageBytes>>20)
		}
		_ = http.NewResponseController(w).SetReadDeadline(time.Time{})
		req := NewRoll{Kind: "upgrade", Node: r.URL.Query().Get("node")}
		if req.TimeoutSeconds, err = strconv.Atoi(cmp.Or(r.URL.Query().Get("timeout_seconds"), "0")); err != nil {
			return nil, cluster.Errorf(cluster.Invalid, "The parameter timeout_seconds must be a number.")
		}
		view, err := rest.View(r, s.Backend)
		if err != nil {
			return nil, err
		}
		op := &cluster.ControlRoll{Action: cluster.RollStart}
		if op.Options, err = s.rollOptions(req, view); err != nil {
			return nil, err
		}
		if op.Options.Package, err = s.stagePackage(r.Context(), view, op.Options, data); err != nil {
			return nil, err
		}
		if _, err := rest.Change(r, s.Backend, op); err != nil {
			return nil, err
		}
		return renderRoll(s.Backend.Local()), nil
	})(w, r)
}

func (s *server) stagePackage(ctx context.Context, view *cluster.View, o cluster.RollOptions, data []byte) (version string, _ error) {
	for n := range view.Nodes() {
		if n.Roll.Unfinished() { // Staging would remove that roll's package.
			return "", cluster.Errorf(cluster.Conflict, "Another roll has not ended. Resume it or cancel it.")
		}
	}
	for n := range view.Nodes() {
		if !o.Includes(n.ID) {
			continue
		}
		if err := s.askHost(ctx, n, "install the package", func(ctx context.Context) (err error) {
			version, err = s.Systems.StagePackage(ctx, n.ID, o.ID, data, s.socket)
			return err
		}); err != nil {
			return "", err
		}
	}
	return version, nil
}
