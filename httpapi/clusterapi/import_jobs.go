package clusterapi

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/virt/vmimport"
)

// ImportJob is a batch of machines that a node imports.
type ImportJob struct {
	ID       string             `json:"id"`
	Project  Ref                `json:"project"`
	Node     string             `json:"node"`
	Order    ImportOrder        `json:"order"`
	Status   string             `json:"status"`
	Fault    string             `json:"fault"`
	Machines []ImportJobMachine `json:"machines"`
	Started  time.Time          `json:"started"`
	Finished *time.Time         `json:"finished,omitempty"`
}

// ImportJobMachine is the progress of one machine of an ImportJob.
type ImportJobMachine struct {
	ID       string `json:"id"`
	Name     string `json:"name"`
	Status   string `json:"status"`
	Message  string `json:"message"`
	Progress int    `json:"progress"`
	ServerID string `json:"server_id"`
}

const maxImportOrderBytes = 128 << 10

func (s *server) importJobRoutes(r chi.Router) {
	orders := r.With(rest.WithBodyLimit(maxImportOrderBytes))
	orders.Post("/import-previews", s.withCall(http.StatusOK, (*call).previewImport))
	orders.Post("/imports", s.withCall(http.StatusAccepted, (*call).beginImportJob))
	r.Get("/imports", s.withCall(http.StatusOK, (*call).listImportJobs))
	r.Post("/imports/{import}/cancel", s.withCall(http.StatusOK, (*call).cancelImportJob))
}

func (c *call) readImportOrder() (order ImportOrder, host string, err error) {
	// With a key, the state would keep a digest of the password. It refuses a repetition anyway.
	c.r.Header.Del(rest.IdempotencyKeyHeader)
	if err := c.requireUnrestrictedAdmin(); err != nil {
		return order, "", err
	}
	if c.Importer == nil {
		return order, "", cluster.Errorf(cluster.Unsupported, "This node cannot run imports.")
	}
	if c.project == "" {
		return order, "", cluster.Errorf(cluster.Invalid, "An import needs a token for the project that gets the servers.")
	}
	body, err := rest.DecodeStrict[struct {
		Import ImportOrder `json:"import"`
	}](c.r)
	if err == nil {
		host, err = body.Import.check()
	}
	return body.Import, host, err
}

func (c *call) previewImport() (any, error) {
	order, _, err := c.readImportOrder()
	if err != nil {
		return nil, err
	}
	rest.SkipAudit(c.r)
	var preview ImportPreview
	err = rest.WaitOutside(c.r, func() (err error) {
		preview, err = c.Importer.PreviewImport(c.r.Context(), order, c.r.Header.Get(rest.TokenHeader))
		return err
	})
	preview.Machines = append([]SourceMachine{}, preview.Machines...)
	return map[string]ImportPreview{"import_preview": preview}, err
}

func (c *call) beginImportJob() (any, error) {
	order, host, err := c.readImportOrder()
	if err != nil {
		return nil, err
	}
	kept, secret := order, rand.Text()+rand.Text()
	kept.Source.Password = ""
	request, err := json.Marshal(kept)
	if err != nil {
		return nil, err
	}
	op := &cluster.BeginImportJob{
		Job:        cluster.ImportJob{ID: rest.NewHexID(), Project: c.project, User: c.user, Node: c.Self, Source: host, Request: string(request)},
		SecretHash: sha256.Sum256([]byte(secret)),
	}
	for _, role := range rest.CallerFrom(c.r.Context()).Roles {
		op.Roles = append(op.Roles, role.ID)
	}
	for _, m := range order.Machines {
		op.Job.Machines = append(op.Job.Machines, cluster.ImportJobMachine{ID: m.ID, Name: cmp.Or(m.Name, m.ID)})
	}
	if err := c.Importer.StartImport(op.Job.ID, order, secret, func() error {
		_, err := c.change(op)
		return err
	}); err != nil {
		return nil, err
	}
	j, ok := c.view.ImportJob(op.Job.ID)
	if !ok {
		return nil, notFound("Import", op.Job.ID)
	}
	return map[string]ImportJob{"import": renderImportJob(c.view, j)}, nil
}

func (c *call) listImportJobs() (any, error) {
	all := []ImportJob{}
	for _, j := range c.view.ImportJobs() {
		all = append(all, renderImportJob(c.view, j))
	}
	return map[string][]ImportJob{"imports": all}, nil
}

func (c *call) cancelImportJob() (any, error) {
	_, err := c.change(&cluster.CancelImportJob{ID: rest.Param(c.r, "import")})
	return nil, err
}

func renderImportJob(view *cluster.View, j *cluster.ImportJob) ImportJob {
	out := ImportJob{ID: j.ID, Status: j.Status, Fault: view.ReplaceHosts(j.Fault, ""), Started: j.Created.Std(), Finished: optionalTime(j.Finished)}
	_ = json.Unmarshal([]byte(j.Request), &out.Order) // beginImportJob has encoded it.
	unreported := func(m cluster.ImportJobMachine) bool { return m.Status == cluster.ImportFailed && m.Message == "" }
	if out.Order.Warm && slices.ContainsFunc(j.Machines, unreported) {
		out.Fault += " A snapshot named " + vmimport.SnapshotPrefix + "* may be left at the source, where it can fill the datastore. " +
			"Continue the import, or delete the snapshot there."
	}
	if p, ok := view.Project(j.Project); ok {
		out.Project = Ref{string(p.ID), p.Name}
	}
	if n, ok := view.Node(j.Node); ok {
		out.Node = n.Name
	}
	for _, m := range j.Machines {
		out.Machines = append(out.Machines, ImportJobMachine{m.ID, m.Name, m.Status, m.Message, m.Progress, string(m.Server)})
	}
	return out
}

func (l *taskList) addImportJobs() {
	for _, j := range l.view.ImportJobs() {
		done := 0
		for _, m := range j.Machines {
			done += countTrue(m.Status == cluster.ImportSucceeded)
		}
		l.add(Task{
			ID: j.ID, Action: "import", Object: l.object("import", j.ID, j.Source, j.Project), Started: j.Created.Std(),
			Message: cmp.Or(renderImportJob(l.view, j).Fault, fmt.Sprintf("%d of %d machines are imported.", done, len(j.Machines))),
		}, j.User, j.Finished, j.Status != cluster.ImportSucceeded)
	}
}
