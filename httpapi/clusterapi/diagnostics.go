package clusterapi

import (
	"bytes"
	"context"
	"io"
	"mime"
	"net/http"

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

func (c *call) requireDiagnostics() error {
	if c.Diagnostics == nil {
		return cluster.Errorf(cluster.Conflict, "This node has no diagnostics.")
	}
	return nil
}

var ShowVerification = route("GET /verification", forAdmins, classRead, (*call).showVerification,
	spec{reply: "verification", noBarrier: true, needs: (*call).requireDiagnostics,
		summary: "Show this node's latest verification of the cluster", doc: "../operations/verify.md"})

func (c *call) showVerification() (*Verification, error) {
	return (*Verification)(c.Diagnostics.Verification()), nil
}

var StartVerification = bodyRoute("POST /verification", forAdmins, classWrite, (*call).startVerification,
	spec{body: "verification", reply: "verification", status: http.StatusAccepted, noBarrier: true, needs: (*call).requireDiagnostics,
		summary: "Have this node verify the cluster"})

func (c *call) startVerification(req NewVerification) (*Verification, error) {
	if c.socket {
		return nil, cluster.Errorf(cluster.Invalid, "A verification creates servers, and so needs an administrator's token.")
	}
	if err := c.Diagnostics.StartVerification(c.r.Header.Get(rest.TokenHeader), verify.Options(req)); err != nil {
		return nil, err
	}
	return c.showVerification()
}

var CancelVerification = action("POST /verification/cancel", forAdmins, classWrite, (*call).cancelVerification,
	spec{noBarrier: true, needs: (*call).requireDiagnostics, summary: "End this node's verification, which then cleans up"})

func (c *call) cancelVerification() error {
	c.Diagnostics.CancelVerification()
	return nil
}

var DownloadSupportBundle = httpRoute[None, Bytes]("GET /support-bundle", forAdmins, classSlow, (*call).supportBundle,
	spec{media: "application/gzip", noBarrier: true, needs: (*call).requireDiagnostics,
		summary: "Download the logs and the state of this node's host"})

func (c *call) supportBundle() error {
	rest.AuditRead(c.r) // A bundle holds the host's logs, and names from all projects.
	var archive bytes.Buffer
	name, err := c.Diagnostics.WriteSupportBundle(c.r.Context(), &archive)
	if err != nil {
		return err
	}
	c.w.Header().Set("Content-Type", "application/gzip")
	c.w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": name}))
	_, _ = archive.WriteTo(c.w) // The client notices a broken connection.
	return nil
}
