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

var RollPackage = httpRoute[Bytes, Roll]("POST /roll/package?node&timeout_seconds",
	forAdmins, classBytes, func(c *call) error { return c.reply(c.rollPackage()) },
	spec{reply: "roll", status: http.StatusAccepted, noBarrier: true, summary: "Upgrade all nodes to a Debian package"})

// rollPackage starts an upgrade to the package in the request's body, once every host has accepted it.
// The package is held in memory, so a node reads one at a time, and only if all hosts consent.
func (c *call) rollPackage() (Roll, error) {
	c.allowSlowUpload()
	body := http.MaxBytesReader(c.w, c.r.Body, hostsystem.MaxPackageBytes)
	_, _, err := c.checkPackageRoll()
	if err == nil && !c.readingPackage.TryLock() {
		err = cluster.Errorf(cluster.Conflict, "This node is receiving another package.")
	}
	if err != nil {
		if c.r.Header.Get("Expect") == "" { // A browser reads no answer until it has sent the body.
			_, _ = io.Copy(io.Discard, body)
		}
		return Roll{}, err
	}
	defer c.readingPackage.Unlock()
	size := c.r.ContentLength
	if size < 0 {
		size = hostsystem.MaxPackageBytes
	}
	data := bytes.NewBuffer(make([]byte, 0, size+bytes.MinRead)) // A buffer that grows would hold the package twice.
	if n, err := data.ReadFrom(body); err != nil || n == 0 {
		return Roll{}, errBadPackage
	}
	_ = http.NewResponseController(c.w).SetReadDeadline(time.Time{})
	rest.Refresh(c.r, c.Backend) // The upload may have taken minutes.
	view, options, err := c.checkPackageRoll()
	if err != nil {
		return Roll{}, err
	}
	if options.Package, err = c.stagePackage(c.r.Context(), view, options, data.Bytes()); err != nil {
		return Roll{}, err
	}
	return c.controlRoll(cluster.RollStart, options)
}

// checkPackageRoll makes the checks that do not need the package.
func (c *call) checkPackageRoll() (view *cluster.View, o cluster.RollOptions, err error) {
	if c.r.ContentLength > hostsystem.MaxPackageBytes {
		return nil, o, errBadPackage
	}
	req := NewRoll{Kind: "upgrade", Node: c.r.URL.Query().Get("node")}
	if req.TimeoutSeconds, err = strconv.Atoi(cmp.Or(c.r.URL.Query().Get("timeout_seconds"), "0")); err != nil {
		return nil, o, cluster.Errorf(cluster.Invalid, "The parameter timeout_seconds must be a number.")
	}
	if view, err = rest.View(c.r, c.Backend); err != nil {
		return nil, o, err
	}
	if o, err = c.rollOptions(req, view); err != nil {
		return nil, o, err
	}
	for n := range view.Nodes() {
		if n.Roll.Unfinished() { // Staging would remove that roll's package.
			return nil, o, cluster.Errorf(cluster.Conflict, "Another roll has not ended. Resume it or cancel it.")
		}
	}
	_, err = c.stagePackage(c.r.Context(), view, o, nil)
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
