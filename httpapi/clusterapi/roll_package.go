package clusterapi

import (
	"bytes"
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

var errBadPackage = cluster.Errorf(cluster.Invalid, "The package is empty, incomplete, or larger than %d MiB.", hostsystem.MaxPackageBytes>>20)

// rollPackage starts an upgrade to the package in the request's body, once every host has accepted it.
// The package is held in memory, so a node reads one at a time, and only if all hosts consent.
func (s *server) rollPackage(w http.ResponseWriter, r *http.Request) {
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(importTimeout)) // A test's recorder has none.
	reply(http.StatusAccepted, func(r *http.Request) (any, error) {
		body := http.MaxBytesReader(w, r.Body, hostsystem.MaxPackageBytes)
		_, _, err := s.checkPackageRoll(r)
		if err == nil && !s.readingPackage.TryLock() {
			err = cluster.Errorf(cluster.Conflict, "This node is receiving another package.")
		}
		if err != nil {
			if r.Header.Get("Expect") == "" { // A browser reads no answer until it has sent the body.
				_, _ = io.Copy(io.Discard, body)
			}
			return nil, err
		}
		defer s.readingPackage.Unlock()
		size := r.ContentLength
		if size < 0 {
			size = hostsystem.MaxPackageBytes
		}
		data := bytes.NewBuffer(make([]byte, 0, size+bytes.MinRead)) // A buffer that grows would hold the package twice.
		if n, err := data.ReadFrom(body); err != nil || n == 0 {
			return nil, errBadPackage
		}
		_ = http.NewResponseController(w).SetReadDeadline(time.Time{})
		rest.Refresh(r, s.Backend) // The upload may have taken minutes.
		view, options, err := s.checkPackageRoll(r)
		if err != nil {
			return nil, err
		}
		if options.Package, err = s.stagePackage(r.Context(), view, options, data.Bytes()); err != nil {
			return nil, err
		}
		if _, err := rest.Change(r, s.Backend, &cluster.ControlRoll{Action: cluster.RollStart, Options: options}); err != nil {
			return nil, err
		}
		return renderRoll(s.Backend.Local()), nil
	})(w, r)
}

// checkPackageRoll makes the checks that do not need the package.
func (s *server) checkPackageRoll(r *http.Request) (view *cluster.View, o cluster.RollOptions, err error) {
	if r.ContentLength > hostsystem.MaxPackageBytes {
		return nil, o, errBadPackage
	}
	req := NewRoll{Kind: "upgrade", Node: r.URL.Query().Get("node")}
	if req.TimeoutSeconds, err = strconv.Atoi(cmp.Or(r.URL.Query().Get("timeout_seconds"), "0")); err != nil {
		return nil, o, cluster.Errorf(cluster.Invalid, "The parameter timeout_seconds must be a number.")
	}
	if view, err = rest.View(r, s.Backend); err != nil {
		return nil, o, err
	}
	if o, err = s.rollOptions(req, view); err != nil {
		return nil, o, err
	}
	for n := range view.Nodes() {
		if n.Roll.Unfinished() { // Staging would remove that roll's package.
			return nil, o, cluster.Errorf(cluster.Conflict, "Another roll has not ended. Resume it or cancel it.")
		}
	}
	_, err = s.stagePackage(r.Context(), view, o, nil)
	return view, o, err
}

// stagePackage sends the package to the hosts of a roll. Without data, it asks for their consent.
func (s *server) stagePackage(ctx context.Context, view *cluster.View, o cluster.RollOptions, data []byte) (version string, _ error) {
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
