package clusterapi

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterfile"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// Services are the rest of the API, through which a file is applied.
type Services struct {
	Public http.Handler // everything that clients reach

	// OnFork returns the same for another backend, with own at /cluster. It makes no events and no log.
	OnFork func(fork rest.Backend, own http.Handler) http.Handler

	// Expired is as in clusterfile.Planner.
	Expired func(*cluster.View, *cluster.BackupSchedule) []cluster.BackupID
}

// ApplyRequest is the body of a request to make the cluster match a file, below the key "apply".
type ApplyRequest struct {
	File    string            `json:"file"`              // YAML
	Secrets map[string]string `json:"secrets,omitempty"` // the contents of the files that it names, by their paths in it
	Prune   bool              `json:"prune,omitempty"`
	DryRun  bool              `json:"dry_run,omitempty"`

	Digest string `json:"digest,omitempty"` // of a dry run's plan; with it, any other plan is refused

	// DeleteBackups is the number of backups and snapshots that the caller agrees to lose to a shorter retention.
	DeleteBackups int `json:"delete_backups,omitempty"`
}

// ApplyPlan is what a request to apply a file has done, or in a dry run would do.
type ApplyPlan struct {
	// Steps have the actions "add", "change", "delete" and "keep". Only a dry run has "blocked", for which
	// the request itself fails.
	Steps []clusterfile.Step `json:"steps"`

	Changes        int      `json:"changes"`         // the number of steps that add, change or delete
	DeletedBackups int      `json:"deleted_backups"` // backups and snapshots that a shorter retention deletes
	UnreadSecrets  []string `json:"unread_secrets"`  // files that were not sent, whose secrets stay as they are
	Digest         string   `json:"digest"`
}

func settingsBody(view *cluster.View, s cluster.Settings) any { return renderSettings(view, s) }

// maxApplyBody is larger than a file, because JSON needs more bytes for quotes and line breaks.
const maxApplyBody = 3 * clusterfile.MaxSize

var ExportFile = route("GET /file", forAdmins, classRead, (*call).exportFile,
	spec{reply: "file", summary: "Export the cluster's configuration as YAML", doc: "../operations/cluster-file.md"})

func (c *call) exportFile() (string, error) {
	return clusterfile.Export(c.view, settingsBody)
}

var ApplyFile = lateBodyRoute("POST /file/apply", forUnrestrictedAdmins, classSlow, (*call).applyFile,
	spec{body: "apply", reply: "plan", bodyLimit: maxApplyBody,
		summary: "Make the cluster match a file, or plan that", doc: "../operations/cluster-file.md"})

// applyFile needs an unrestricted token, because even a plan tells whether a secret is right.
func (c *call) applyFile(read lateBody[ApplyRequest]) (ApplyPlan, error) {
	if !c.applyingFile.TryLock() {
		return ApplyPlan{}, &rest.HTTPError{
			Status: http.StatusTooManyRequests, Code: cluster.Unavailable, RetryAfter: time.Second,
			Message: "This node is working on another file. Nothing was done; try again later.",
		}
	}
	defer c.applyingFile.Unlock()
	req, err := read()
	if err != nil {
		return ApplyPlan{}, err
	}
	if c.Services == nil {
		return ApplyPlan{}, cluster.Errorf(cluster.Unsupported, "This node cannot apply files.")
	}
	file, err := parseFile([]byte(req.File))
	if err != nil {
		return ApplyPlan{}, err
	}
	c.view = c.Backend.Local() // Another file may have been finished since the request began.
	if !req.DryRun {
		if c.view, err = c.awaitFileLock(); err != nil {
			return ApplyPlan{}, err
		}
	}
	plan := c.plan(file, &req)
	switch {
	case !req.DryRun && plan.Mistake() != nil:
		return ApplyPlan{}, plan.Mistake()
	case req.DryRun, plan.Changes() == 0:
		rest.SkipAudit(c.r)
	case req.Digest != "" && req.Digest != plan.Digest():
		return ApplyPlan{}, cluster.Errorf(cluster.Conflict, "The cluster has changed since the plan was shown, so this request has stopped. Apply the file again.")
	case plan.DeletedBackups > req.DeleteBackups:
		return ApplyPlan{}, cluster.Errorf(cluster.Conflict, "Nothing was changed, because the new retention would delete %s, and the request agrees to %d.",
			counted(plan.DeletedBackups, "backup"), req.DeleteBackups)
	default:
		rest.AuditDetail(c.r, "The file differs in "+counted(plan.Changes(), "object")+".")
		rest.StepAside(c.r) // The requests of the plan take admission slots of their own.
		run := func(ctx context.Context) error {
			return plan.Run(ctx, c.withCluster(c.Services.Public, c.Config), c.Backend)
		}
		if err := c.withFileLock(run); err != nil {
			return ApplyPlan{}, err
		}
	}
	return ApplyPlan{plan.Steps, plan.Changes(), plan.DeletedBackups, append([]string{}, plan.UnreadSecrets...), plan.Digest()}, nil
}

// parseFile reports only a file's first mistake.
func parseFile(text []byte) (*clusterfile.File, error) {
	file, mistakes := clusterfile.Parse(text)
	if file == nil {
		return nil, cluster.Errorf(cluster.Invalid, "%s%s", strings.TrimPrefix(fmt.Sprintf("Line %d: ", mistakes[0].Line), "Line 0: "), mistakes[0].Text)
	}
	return file, nil
}

// plan rehearses a file for the request's caller and view.
func (c *call) plan(file *clusterfile.File, req *ApplyRequest) *clusterfile.Plan {
	p := clusterfile.Planner{
		Request: c.r, Root: c.socket, View: c.view, Secrets: req.Secrets, Prune: req.Prune,
		Settings: settingsBody, Expired: c.Services.Expired,
	}
	p.Rehearsal = func(fork rest.Backend) http.Handler { // The handlers get nothing that could reach the real cluster.
		storage := rehearsedStorage{c.Repositories, fork}
		config := Config{
			Backend: fork, Verifier: c.Verifier, Self: c.Self, Members: c.Members, URLs: c.URLs, Addresses: c.Addresses,
			Repositories: storage, Pools: storage, Ceph: storage, Log: slog.New(slog.DiscardHandler),
		}
		return c.withCluster(c.Services.OnFork(fork, Router(config)), config)
	}
	return p.Plan(file)
}

// withCluster serves root's requests to this API as the local socket does, and leaves all others to public.
func (s *server) withCluster(public http.Handler, config Config) http.Handler {
	if !s.socket {
		return public
	}
	local := LocalRouter(config)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, Path) {
			local.ServeHTTP(w, r)
		} else {
			public.ServeHTTP(w, r)
		}
	})
}

// rehearsedStorage stands in for the calls that write to storage. A new target gets its own ID as its key.
type rehearsedStorage struct {
	BackupRepositories // checks the location of a new target, which needs no write; may be nil
	fork               rest.Backend
}

func (s rehearsedStorage) Prepare(ctx context.Context, _ *cluster.View, t *cluster.BackupTarget, _ bool) (func(context.Context), error) {
	for other := range s.fork.Local().BackupTargets() {
		if targetLocation(other) == targetLocation(t) {
			return nil, cluster.Errorf(cluster.Invalid, "Target %s is at that location.", other.Name)
		}
	}
	if t.Repository = t.ID; t.RecoveryKey == "" {
		t.RecoveryKey = t.ID
	}
	if s.BackupRepositories == nil {
		return nil, nil
	}
	return nil, s.Check(ctx, *t)
}

func (rehearsedStorage) Try(context.Context, *cluster.View, *cluster.BackupTarget, bool) error {
	return nil
}

func (rehearsedStorage) AddPool(_ context.Context, _ *cluster.AddStoragePool, _ []*cluster.Node, commit func() error) error {
	return commit()
}

func (rehearsedStorage) VerifyPool(_ context.Context, p *cluster.CephPool) (string, error) {
	if p.FSID != "" {
		return p.FSID, nil
	}
	return p.ID, nil
}
