package clusterapi_test

import (
	"context"
	"io"

	"github.com/kilonova/kilonova/internal/verify"
)

// idleDiagnostics has a verification that never ends.
type idleDiagnostics struct{ report *verify.Report }

func (d *idleDiagnostics) StartVerification(string, verify.Options) error {
	d.report = &verify.Report{State: verify.Running, Findings: []verify.Finding{{Check: "host", Subject: "node-1", Result: verify.OK}}}
	return nil
}

func (d *idleDiagnostics) Verification() *verify.Report { return d.report }
func (d *idleDiagnostics) CancelVerification()          {}

func (d *idleDiagnostics) WriteSupportBundle(_ context.Context, to io.Writer) (string, error) {
	_, err := io.WriteString(to, "archive")
	return "bundle.tar.gz", err
}

func (e *exchanges) exchangeDiagnostics() {
	e.do("GET /verification", "")
	e.do("POST /verification", `{"verification":{"networks":["lan"]}}`)
	e.do("POST /verification/cancel", "")
	e.do("GET /support-bundle", "")
}
