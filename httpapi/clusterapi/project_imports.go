package clusterapi

import (
	"cmp"
	"encoding/json"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/restore"
)

const maxProjectImportBytes = 32 << 20

// These are the Source of a NewProjectImport.
type (
	SourceProject = restore.SourceProject
	SourceServer  = restore.SourceServer
)

// IsBootProperty reports whether an image property of a SourceProject's volume shapes its guest.
func IsBootProperty(key string) bool { return restore.IsBootProperty(key) }

// NewProjectImport is the body of a request for a step of the import of a project from another OpenStack cloud,
// below the key "project_import". Repeating it creates only what is missing.
type NewProjectImport struct {
	// Step is "plan", which changes nothing, "prepare", "start" or "complete". Before "start", the client copies
	// the volumes and images, and silences the source.
	Step string `json:"step"`

	Source          json.RawMessage   `json:"source"` // as `kilonova import project` of this release describes it
	As              string            `json:"as,omitempty"`
	VolumeType      string            `json:"volume_type,omitempty"`
	ExternalNetwork string            `json:"external_network,omitempty"`
	Networks        map[string]string `json:"networks,omitempty"` // from the source's names or IDs to those here

	// AcceptOpenBalancers also creates load balancers of providers whose members see the client's address.
	AcceptOpenBalancers bool `json:"accept_open_balancers,omitempty"`
}

// ProjectImport is the response to a NewProjectImport.
type ProjectImport struct {
	Status   string   `json:"status"`   // "new", "prepared", "started" or "complete"
	Notes    []string `json:"notes"`    // what differs from the source
	Refusals []string `json:"refusals"` // only of a plan; other steps fail

	// Copies has the source that each volume's import has named, and an empty one for each image with data.
	Copies map[string]VolumeImport `json:"copies"`
}

var importSteps = map[string]restore.ImportStep{
	"plan": restore.ImportComplete, "prepare": restore.ImportPrepare, "start": restore.ImportStart, "complete": restore.ImportComplete,
}

var ImportProject = bodyRoute("POST /project-imports", forAdmins, classSlow, (*call).importProject,
	spec{body: "project_import", reply: "project_import", bodyLimit: maxProjectImportBytes,
		summary: "Plan or take a step of a project's move from another cloud", doc: "#imports"})

// importProject tries the whole import on a fork before each step, so that no step begins what cannot end.
func (c *call) importProject(asked NewProjectImport) (_ ProjectImport, err error) {
	req := restore.ImportRequest{Source: &restore.SourceProject{}, As: asked.As, VolumeType: asked.VolumeType, By: c.by()}
	req.AcceptOpenBalancers = asked.AcceptOpenBalancers
	req.By.User = cmp.Or(req.By.User, socketUser)
	if req.Step = importSteps[asked.Step]; req.Step == 0 {
		return ProjectImport{}, cluster.Errorf(cluster.Invalid, "The step must be plan, prepare, start or complete.")
	} else if err := json.Unmarshal(asked.Source, req.Source); err != nil {
		return ProjectImport{}, cluster.Errorf(cluster.Invalid, "The source cannot be read: %.200v.", err)
	}
	if req.Mapping, err = c.findMapping(asked.Networks, asked.ExternalNetwork); err != nil {
		return ProjectImport{}, err
	}
	trial, fork := req, c.view.Fork()
	trial.Step, trial.DryRun = restore.ImportComplete, true
	notes, refusals := restore.Import(fork.View(), func(op cluster.Op) (*cluster.View, error) {
		err := c.tryAndPlace(fork, op)
		return fork.View(), err
	}, &trial)
	if asked.Step == "plan" {
		rest.SkipAudit(c.r)
	} else {
		if len(refusals) == 0 {
			_, refusals = restore.Import(c.view, c.commitStep, &req)
		}
		if c.view = c.Backend.Local(); len(refusals) > 0 {
			return ProjectImport{}, cluster.Errorf(cluster.Conflict, "%s", strings.Join(refusals[:min(len(refusals), 10)], " "))
		}
	}
	out := ProjectImport{Notes: append([]string{}, notes...), Refusals: append([]string{}, refusals...), Copies: c.importedCopies(req.Source)}
	out.Status = []string{"new", "prepared", "started", "complete"}[restore.ImportProgress(c.view, req.Source.Project.ID)]
	return out, nil
}

// tryAndPlace applies a command to a fork. A new server also takes its room on a host there.
func (c *call) tryAndPlace(fork *cluster.State, op cluster.Op) error {
	if err := c.view.CheckVersion(op); err != nil {
		return err
	}
	create, isServer := op.(*cluster.CreateInstances)
	if err := fork.Try(op); err != nil || !isServer || c.DryRun == nil {
		return err
	}
	in, _ := fork.View().Instance(create.Items[0].ID)
	node, why := c.DryRun.DryRunPlace(fork.View(), in)
	if node == "" {
		return cluster.Errorf(cluster.NoRoom, "No host can take it: %s.", strings.Join(why.Reasons, ", "))
	}
	return fork.Try(&cluster.PlaceInstance{ID: in.ID, Generation: in.Generation, Epoch: in.Epoch, Node: node})
}

func (c *call) importedCopies(source *restore.SourceProject) map[string]VolumeImport {
	copies := map[string]VolumeImport{}
	for _, saved := range source.Volumes {
		if v, ok := c.view.Volume(saved.ID); ok && v.Project == source.Project.ID && v.Import != nil {
			copies[string(v.ID)] = VolumeImport{Source: v.Import.Source, Written: v.Import.Written, Done: v.Import.Done}
		}
	}
	for _, saved := range source.Images {
		if img, ok := c.view.Image(saved.ID); ok && img.Owner == source.Project.ID && img.Data != nil {
			copies[string(img.ID)] = VolumeImport{Done: true}
		}
	}
	return copies
}
