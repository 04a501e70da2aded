package clusterapi

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/purge"
	"github.com/kilonova/kilonova/httpapi/recyclebin"
	"github.com/kilonova/kilonova/httpapi/rest"
)

const (
	purgeStepLimit    = 5 * time.Second // how long one request goes on deleting
	maxAgreementBytes = 8 << 20         // about 200,000 IDs
)

// ProjectPurge is what a project still has.
type ProjectPurge struct {
	// State is "deleting" while another request would get further, "blocked" if all items stay or a
	// deletion has failed, and "deleted" once the project is gone.
	State string `json:"state"`

	Items []PurgeItem `json:"items"` // in the order of their deletion, without the project

	RecycleBin bool   `json:"recycle_bin"`     // deleted servers go there, and keep the project until they are erased
	Error      string `json:"error,omitempty"` // why the project itself could not be deleted

	Agreement *PurgeAgreement `json:"agreement,omitempty"` // only in the plan
}

// PurgeAgreement is what a user has agreed to. Each request of a purge repeats that of its plan.
type PurgeAgreement struct {
	IDs        []string `json:"ids"` // of all that may be deleted, the project included
	RecycleBin bool     `json:"recycle_bin"`
}

// PurgeItem is one object of a project that is purged.
type PurgeItem struct {
	Type  string `json:"type"` // as in events
	ID    string `json:"id"`
	Name  string `json:"name"`
	Stays string `json:"stays,omitempty"` // why the purge leaves it
	Error string `json:"error,omitempty"` // why this request could not delete it
}

// The values of ProjectPurge.State.
const (
	PurgeDeleting = "deleting"
	PurgeBlocked  = "blocked"
	PurgeDeleted  = "deleted"
)

var PlanProjectPurge = route("GET /projects/{project}/purge?force", forAdmins, classRead, (*call).planProjectPurge,
	spec{reply: "purge", summary: "List what a purge of a project would delete and leave", doc: "../operations/many-servers.md#remove-a-project"})

func (c *call) planProjectPurge() (ProjectPurge, error) {
	p, o, err := c.projectToPurge()
	if err != nil {
		return ProjectPurge{}, err
	}
	plan := purge.Plan(c.view, p, o)
	out := renderPurge(plan, o, nil)
	out.Agreement = &PurgeAgreement{purge.IDs(plan), o.RecycleBin}
	return out, nil
}

var PurgeProject = lateBodyRoute("POST /projects/{project}/purge?force", forAdmins, classSlow, (*call).purgeProject,
	spec{body: "agreement", reply: "purge", bodyLimit: maxAgreementBytes, doc: "../operations/many-servers.md#remove-a-project",
		summary: "Delete the next objects of a project, and at last the project. Repeat it while its state is `deleting`."})

// purgeProject deletes items of the first type that has any left. A failure so keeps all that the
// failed item may need.
func (c *call) purgeProject(read lateBody[PurgeAgreement]) (ProjectPurge, error) {
	p, o, err := c.projectToPurge()
	if err != nil {
		return ProjectPurge{}, err
	}
	if c.Services == nil {
		return ProjectPurge{}, cluster.Errorf(cluster.Unsupported, "This node cannot purge projects.")
	}
	plan := purge.Plan(c.view, p, o)
	agreed, err := read()
	if err = cmp.Or(err, agreed.check(p, plan, o)); err != nil {
		return ProjectPurge{}, err
	}
	rest.SkipAudit(c.r) // Each deletion has its own event, and takes its own admission slot.
	rest.StepAside(c.r)
	todo := slices.DeleteFunc(plan, func(item purge.Item) bool { return item.Stays != "" })
	began, failures, advanced := time.Now(), map[string]string{}, false
	for _, item := range todo {
		if item.Type != todo[0].Type || c.r.Context().Err() != nil || advanced && time.Since(began) > purgeStepLimit {
			break
		}
		if err := c.deleteItem(item); err != nil {
			failures[item.ID] = err.Error()
		} else {
			advanced = true
		}
	}
	if c.view, err = c.Backend.Read(c.r.Context()); err != nil {
		return ProjectPurge{}, err
	}
	if _, exists := c.view.Project(p.ID); !exists {
		return ProjectPurge{State: PurgeDeleted, Items: []PurgeItem{}}, nil
	}
	out := renderPurge(purge.Plan(c.view, p, o), o, failures)
	// An item that has failed may be gone by now, or may only have waited for another of its type.
	if !advanced && (out.Error != "" || slices.ContainsFunc(out.Items, func(item PurgeItem) bool { return item.Error != "" })) {
		out.State = PurgeBlocked
	}
	return out, nil
}

// check refuses a plan that goes beyond the agreement.
func (a PurgeAgreement) check(p *cluster.Project, plan []purge.Item, o purge.Options) error {
	const stopped = "The purge of project %s has stopped, because %s. Start it again to see its new list."
	if a.RecycleBin && !o.RecycleBin {
		return cluster.Errorf(cluster.Conflict, stopped, p.Name, "its servers would no longer go to the recycle bin")
	}
	extra := purge.Beyond(plan, a.IDs)
	if len(extra) == 0 {
		return nil
	}
	what := strings.ReplaceAll(extra[0].Type, "_", " ") + " " + cmp.Or(extra[0].Name, extra[0].ID)
	if len(extra) > 1 {
		what += " and " + counted(len(extra)-1, "other object")
	}
	return cluster.Errorf(cluster.Conflict, stopped, p.Name, "the agreed list lacks the "+what)
}

func (c *call) deleteItem(item purge.Item) error {
	for _, r := range item.Requests {
		if err := rest.Subrequest(c.r, c.Services.Public, r.Method, r.Path, r.Body, nil); err != nil {
			return err
		}
	}
	return nil
}

// projectToPurge refuses a project that could not be deleted once it is empty.
func (c *call) projectToPurge() (p *cluster.Project, o purge.Options, err error) {
	if o.Force, err = c.flag("force"); err != nil {
		return nil, o, err
	}
	id, err := c.findProject(rest.Param(c.r, "project"))
	if err != nil {
		return nil, o, err
	}
	p, _ = c.view.Project(id)
	o.RecycleBin = !o.Force && cmp.Or(c.view.Settings().RecycleBin, c.DeferredDelete) > 0 && !recyclebin.Declines(c.view, id)
	why := ""
	for other := range c.view.Projects() {
		if other.Parent == id {
			why = "project " + other.Name + " is below it. Delete that first"
		}
	}
	for standby := range c.view.Standbys() {
		if standby.Project == id {
			why = "it has a standby. Delete that first"
		}
	}
	switch {
	case id == c.project:
		why = "you are logged in to it. Log in to another project"
	case c.socket:
		why = "the local socket has no login. Use an administrator's credentials"
	case p.Options["immutable"] == true:
		why = "it is immutable"
	case why == "":
		return p, o, nil
	}
	return nil, o, cluster.Errorf(cluster.Conflict, "Project %s cannot be purged, because %s.", p.Name, why)
}

func renderPurge(plan []purge.Item, o purge.Options, failures map[string]string) ProjectPurge {
	out := ProjectPurge{State: PurgeBlocked, Items: []PurgeItem{}, RecycleBin: o.RecycleBin}
	for i, item := range plan {
		if item.Stays == "" {
			out.State = PurgeDeleting
		}
		if i == len(plan)-1 {
			out.Error = failures[item.ID]
		} else {
			out.Items = append(out.Items, PurgeItem{item.Type, item.ID, item.Name, item.Stays, failures[item.ID]})
		}
	}
	return out
}
