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

func (c *call) readImportOrder(read lateBody[ImportOrder]) (order ImportOrder, host string, err error) {
	// With a key, the state would keep a digest of the password. It refuses a repetition anyway.
	c.r.Header.Del(rest.IdempotencyKeyHeader)
	if c.Importer == nil {
		return order, "", cluster.Errorf(cluster.Unsupported, "This node cannot run imports.")
	}
	if c.project == "" {
		return order, "", cluster.Errorf(cluster.Invalid, "An import needs a token for the project that gets the servers.")
	}
	if order, err = read(); err == nil {
		host, err = order.check()
	}
	return order, host, err
}

var PreviewImport = lateBodyRoute("POST /import-previews", forUnrestrictedAdmins, classSlow, (*call).previewImport,
	spec{body: "import", reply: "import_preview", bodyLimit: maxImportOrderBytes,
		summary: "List the machines of a vSphere, or plan their import"})

func (c *call) previewImport(read lateBody[ImportOrder]) (ImportPreview, error) {
	order, _, err := c.readImportOrder(read)
	if err != nil {
		return ImportPreview{}, err
	}
	rest.SkipAudit(c.r)
	var preview ImportPreview
	err = rest.WaitOutside(c.r, func() (err error) {
		preview, err = c.Importer.PreviewImport(c.r.Context(), order, c.r.Header.Get(rest.TokenHeader))
		return err
	})
	preview.Machines = append([]SourceMachine{}, preview.Machines...)
	return preview, err
}

var BeginImportJob = lateBodyRoute("POST /imports", forUnrestrictedAdmins, classWrite, (*call).beginImportJob,
	spec{body: "import", reply: "import", status: http.StatusAccepted, bodyLimit: maxImportOrderBytes,
		summary: "Have this node import from vSphere"})

func (c *call) beginImportJob(read lateBody[ImportOrder]) (ImportJob, error) {
	order, host, err := c.readImportOrder(read)
	if err != nil {
		return ImportJob{}, err
	}
	kept, secret := order, rand.Text()+rand.Text()
	kept.Source.Password = ""
	request, err := json.Marshal(kept)
	if err != nil {
		return ImportJob{}, err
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
		return ImportJob{}, err
	}
	j, ok := c.view.ImportJob(op.Job.ID)
	if !ok {
		return ImportJob{}, notFound("Import", op.Job.ID)
	}
	return renderImportJob(c.view, j), nil
}

var ListImportJobs = route("GET /imports", forAdmins, classRead, (*call).listImportJobs,
	spec{reply: "imports", summary: "List the running imports and the last 20 others"})

func (c *call) listImportJobs() ([]ImportJob, error) {
	all := []ImportJob{}
	for _, j := range c.view.ImportJobs() {
		all = append(all, renderImportJob(c.view, j))
	}
	return all, nil
}

var CancelImportJob = action("POST /imports/{import}/cancel", forAdmins, classWrite, (*call).cancelImportJob,
	spec{summary: "Stop an import; a second request does not wait for its node"})

func (c *call) cancelImportJob() error {
	_, err := c.change(&cluster.CancelImportJob{ID: rest.Param(c.r, "import")})
	return err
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
		out.Project = Ref{ID: string(p.ID), Name: p.Name}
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
