package clusterapi

import (
	"cmp"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/dryrun"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// NewDryRun is a POST request to try, below the key "dry_run".
type NewDryRun struct {
	Path string          `json:"path"` // such as /compute/v2.1/servers
	Body json.RawMessage `json:"body,omitempty"`
}

// DryRun is how the cluster would answer a request now.
type DryRun struct {
	Refusal string       `json:"refusal,omitempty"` // in plain words; absent if the request would be accepted
	Remedy  *rest.Remedy `json:"remedy,omitempty"`

	// Needs is what an accepted request would take of the quotas of the caller's project, by their names.
	Needs map[string]int64 `json:"needs,omitempty"`
}

// dryRunPaths are the requests that can be tried. Their handlers act only through commands.
var dryRunPaths = lazyregexp.New(`^/(compute/v2\.1/servers(/[\w-]+/action(\?keep_disks=true)?)?|volume/v3/volumes|` +
	`cluster/v1/(instances/[\w-]+/clone|server-snapshots/[\w-]+/(clone|rollback)|backups/[\w-]+/restore))$`)

var TryRequest = bodyRoute("POST /dry-run", forMembers, classWrite, (*call).tryRequest,
	spec{body: "dry_run", reply: "dry_run", summary: "Show how a request would be answered", doc: "#dry-runs"})

func (c *call) tryRequest(req NewDryRun) (DryRun, error) {
	if !dryRunPaths.MatchString(req.Path) {
		return DryRun{}, cluster.Errorf(cluster.Invalid, "A request to %.200q has no dry run.", req.Path)
	}
	after, err := c.rehearse(req.Path, req.Body)
	if refusal, ok := errors.AsType[*rest.HTTPError](err); ok && refusal.Status < http.StatusInternalServerError {
		return DryRun{Refusal: cmp.Or(refusal.Advice.Plain, refusal.Message), Remedy: refusal.Remedy}, nil
	} else if err != nil {
		return DryRun{}, err
	}
	was, is := c.view.Usage(c.project), after.Usage(c.project)
	return DryRun{Needs: map[string]int64{
		"instances": is.Instances - was.Instances, "cores": is.VCPUs - was.VCPUs, "ram": is.MemoryMiB - was.MemoryMiB,
		"volumes": is.Volumes - was.Volumes, "gigabytes": is.GiB - was.GiB, "floatingip": is.FloatingIPs - was.FloatingIPs,
	}}, nil
}

// rehearse sends a POST request to the handlers of a fork, and returns the fork's view after it.
func (c *call) rehearse(path string, body json.RawMessage) (*cluster.View, error) {
	if c.Services == nil || c.socket {
		return nil, cluster.Errorf(cluster.Unsupported, "Requests cannot be tried here.")
	}
	fork := dryrun.New(c.view, nil)
	own := Router(Config{
		Backend: fork, Verifier: c.Verifier, Self: c.Self, Members: c.Members, Placer: c.Placer, DryRun: c.DryRun,
		Log: slog.New(slog.DiscardHandler),
	})
	err := rest.Subrequest(c.r, c.Services.OnFork(fork, own), http.MethodPost, path, body, nil)
	return fork.Local(), err
}
