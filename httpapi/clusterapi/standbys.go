package clusterapi

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/restore"
)

// NewStandby is the body of a request to create a standby, below the key "standby". For a project that has one,
// it replaces the settings.
type NewStandby struct {
	Project       string `json:"project"` // the name or ID that it has at the first site
	Target        string `json:"target"`
	MaxAgeSeconds int64  `json:"max_age_seconds,omitempty"` // 0: 15 minutes, or with Overwrite the other site's
	As            string `json:"as,omitempty"`              // its name in this cluster

	// Overwrite lets the standby overwrite this cluster's own servers and volumes that are taken over now, after a
	// backup of each. HandedOver limits that to what a switch has handed over.
	Overwrite  bool `json:"overwrite,omitempty"`
	HandedOver bool `json:"handed_over,omitempty"`

	Networks        map[string]string `json:"networks,omitempty"`         // from saved names or IDs to those here
	ExternalNetwork string            `json:"external_network,omitempty"` // for gateways and floating IPs
}

// Standby is a project of another cluster that this one keeps ready to start.
type Standby struct {
	ID          string `json:"id"`
	ProjectID   string `json:"project_id"`
	ProjectName string `json:"project_name"`
	TargetID    string `json:"target_id"`
	TargetName  string `json:"target_name"`
	Status      string `json:"status"` // "filling", "ready", "degraded", "activating", "active" or "inactive"
	Fault       string `json:"fault"`

	Site ProjectSite `json:"site"` // where its project runs

	DataAt        *time.Time `json:"data_at"`     // the oldest moment of its copies
	AgeSeconds    int64      `json:"age_seconds"` // since then, or else since it was created
	MaxAgeSeconds int64      `json:"max_age_seconds"`
	TooOld        bool       `json:"too_old"`

	Overwrite       bool              `json:"overwrite"`
	Networks        map[string]string `json:"networks"`
	ExternalNetwork string            `json:"external_network"`

	Members    []StandbyMember    `json:"members"`
	Problems   []StandbyProblem   `json:"problems"`  // what cannot be copied, or was not activated
	Obstacles  []StandbyProblem   `json:"obstacles"` // what an activation would fail at; empty in a list
	Activation *StandbyActivation `json:"activation"`

	Notes []string `json:"notes,omitempty"` // what an activation would do differently from the first site; absent in a list

	// ChangedAddresses are those of the notes that name an address which an activation would not keep.
	ChangedAddresses []string `json:"changed_addresses,omitempty"`
}

func (s *Standby) setTrial(trial restore.Trial) {
	s.Obstacles, s.Notes, s.ChangedAddresses = describeProblems(trial.Problems), trial.Notes, trial.Addresses
}

// Standbys is the response to a request for all standbys.
type Standbys struct {
	Standbys []Standby `json:"standbys"`
}

// StandbyMember is a server or a volume of a standby.
type StandbyMember struct {
	ID           string     `json:"id"`
	Kind         string     `json:"kind"` // "server" or "volume"
	Name         string     `json:"name"`
	Status       string     `json:"status"` // "filling", "ready", "updating", "error" or "deleted"
	Host         string     `json:"host"`
	BackupID     string     `json:"backup_id"`
	DataAt       *time.Time `json:"data_at"`
	FetchedBytes int64      `json:"fetched_bytes"` // by its last update
	Fault        string     `json:"fault"`
	ExpiresAt    *time.Time `json:"expires_at"` // of one that the first site has deleted

	StepsBackTo *time.Time `json:"steps_back_to,omitempty"` // in a dry run with before, the moment of the backup that a server gets
}

// StandbyProblem says what is wrong with a server or a volume, or without an ID with the whole project.
type StandbyProblem struct {
	ID     string `json:"id"`
	Kind   string `json:"kind"`
	Name   string `json:"name"`
	Reason string `json:"reason"`
}

var ListStandbys = route("GET /standbys", forAdmins, classRead, (*call).listStandbys,
	spec{summary: "List standbys", doc: "#standbys"})

func (c *call) listStandbys() (Standbys, error) {
	out := Standbys{Standbys: []Standby{}}
	for sb := range c.view.Standbys() {
		out.Standbys = append(out.Standbys, describeStandby(c.view, sb))
	}
	slices.SortFunc(out.Standbys, func(a, b Standby) int { return cmp.Compare(a.ProjectName, b.ProjectName) })
	return out, nil
}

// pathStandby finds the standby in the path, by its ID or by the name or ID of its project.
func (c *call) pathStandby() (*cluster.Standby, error) {
	name := rest.Param(c.r, "standby")
	project, _ := c.findProject(name)
	if sb, ok := c.view.Standby(cmp.Or(string(project), name)); ok {
		return sb, nil
	}
	return nil, notFound("Standby", name)
}

var ShowStandby = route("GET /standbys/{standby}", forAdmins, classRead, (*call).showStandby,
	spec{reply: "standby", summary: "Show a standby", doc: "#standbys"})

func (c *call) showStandby() (Standby, error) {
	sb, err := c.pathStandby()
	if err != nil {
		return Standby{}, err
	}
	out := describeStandby(c.view, sb)
	out.setTrial(restore.Obstacles(c.view, sb))
	return out, nil
}

// operator returns the caller, also on the local socket.
func (c *call) operator() cluster.By {
	by := c.by()
	by.User = cmp.Or(by.User, socketUser)
	return by
}

// changeStandby commits a command, and returns its standby.
func (c *call) changeStandby(op cluster.Op) (Standby, error) {
	id, err := c.change(op)
	if err != nil {
		return Standby{}, err
	}
	sb, ok := c.view.Standby(id)
	if !ok {
		return Standby{}, notFound("Standby", id)
	}
	return describeStandby(c.view, sb), nil
}

var DeleteStandby = action("DELETE /standbys/{standby}", forAdmins, classWrite, (*call).deleteStandby,
	spec{summary: "Delete a standby with its copies", doc: "#standbys"})

func (c *call) deleteStandby() error {
	sb, err := c.pathStandby()
	if err != nil {
		return c.unlessRepeated(err)
	}
	_, err = c.change(&cluster.DeleteStandby{ID: sb.ID})
	return err
}

var CreateStandby = bodyRoute("POST /standbys", forUnrestrictedAdmins, classSlow, (*call).createStandby,
	spec{body: "standby", reply: "standby", status: http.StatusCreated,
		summary: "Create a standby, or replace its settings", doc: "#standbys"})

func (c *call) createStandby(asked NewStandby) (_ Standby, err error) {
	target, ok := c.view.BackupTarget(asked.Target)
	switch {
	case asked.Project == "" || asked.Target == "":
		return Standby{}, cluster.Errorf(cluster.Invalid, "A standby needs a project and a target.")
	case !ok:
		return Standby{}, notFound("Backup target", asked.Target)
	}
	if err := checkMaxAge(asked.MaxAgeSeconds); err != nil {
		return Standby{}, err
	}
	op := &cluster.PutStandby{ID: rest.NewUUID(), Target: target.ID, Overwrite: asked.Overwrite, HandedOver: asked.HandedOver}
	if op.Mapping, err = c.findMapping(asked.Networks, asked.ExternalNetwork); err != nil {
		return Standby{}, err
	}
	if op.Project, err = c.ensureStandbyProject(target, &asked); err != nil {
		return Standby{}, err
	}
	if asked.MaxAgeSeconds == 0 && asked.Overwrite {
		asked.MaxAgeSeconds = c.otherSitesMaxAge(target, op.Project)
	}
	op.MaxAge = cmp.Or(time.Duration(asked.MaxAgeSeconds)*time.Second, cluster.DefaultStandbyMaxAge)
	return c.changeStandby(op)
}

// maxAgeReadTime limits the wait for another site's target, whose outage must not stop a handover.
const maxAgeReadTime = 5 * time.Second

// otherSitesMaxAge returns the maximum age, in seconds, of a project's standby at the site that writes
// to a target. It returns 0 if that is unknown.
func (c *call) otherSitesMaxAge(target *cluster.BackupTarget, p cluster.ProjectID) (seconds int64) {
	if c.ListedMaxAge == nil {
		return 0
	}
	err := rest.WaitOutside(c.r, func() (err error) {
		ctx, cancel := context.WithTimeout(c.r.Context(), maxAgeReadTime)
		defer cancel()
		seconds, err = c.ListedMaxAge(ctx, c.view, target, p)
		return err
	})
	if err := cmp.Or(err, checkMaxAge(seconds)); err != nil {
		rest.Log(c.r).Warn("failed to read the other site's maximum age, using the default", "target", target, "err", err)
		return 0
	}
	return seconds
}

func checkMaxAge(seconds int64) error {
	if seconds != 0 && (seconds < 60 || seconds > int64(cluster.MaxStandbyAge/time.Second)) {
		return cluster.Errorf(cluster.Invalid, "A standby's maximum age must be from a minute to a year.")
	}
	return nil
}

// ensureStandbyProject returns the project that another cluster has saved to a target, and creates it here.
func (c *call) ensureStandbyProject(target *cluster.BackupTarget, asked *NewStandby) (cluster.ProjectID, error) {
	var named []*cluster.Backup
	seen := map[cluster.ProjectID]bool{"": true}
	own, _ := c.findProject(asked.Project) // It may have another name at the other site.
	for b := range c.view.Backups(cluster.BackupQuery{Target: target.ID}) {
		if b.Saved == nil || b.Saved.Cluster == c.view.Authority().ClusterID || seen[b.Project] {
			continue
		}
		if seen[b.Project] = true; b.Project == own || string(b.Project) == asked.Project || b.Saved.ProjectName == asked.Project {
			named = append(named, b)
		}
	}
	if len(named) == 0 {
		if _, exists := c.view.Standby(string(own)); exists || own != "" && asked.Overwrite { // Its backups may be yet to come.
			return own, nil
		}
		return "", cluster.Errorf(cluster.NotFound, "The target %s has no backup that another cluster made of a project %.64q.", target.Name, asked.Project)
	}
	b, err := only("Saved project", asked.Project, named, func(b *cluster.Backup) string { return string(b.Project) })
	if err != nil {
		return "", err
	}
	if _, exists := c.view.Standby(string(b.Project)); !exists && !asked.Overwrite && c.hasOwnDisks(b.Project) {
		return "", cluster.Errorf(cluster.Conflict, "This cluster has servers or volumes in the project with the ID %s. For a failback, "+
			"ask for overwrite (--overwrite), which replaces them after a last backup.", b.Project).
			Plainly("This cluster has servers or volumes in the project %s. For a failback, let the standby overwrite them after a last backup.", b.Project)
	}
	return b.Project, restore.StandbyProject(c.view, c.commitStep, b.Project, cmp.Or(asked.As, b.Saved.ProjectName))
}

func (c *call) hasOwnDisks(project cluster.ProjectID) bool {
	for in := range c.view.InstancesOf(project, nil) {
		if in.Wanted != cluster.WantDeleted {
			return true
		}
	}
	for v := range c.view.VolumesIn(project) {
		if !v.File.Remove {
			return true
		}
	}
	return false
}

func (c *call) findMapping(networks map[string]string, external string) (m cluster.NetworkMapping, err error) {
	for saved, here := range networks {
		var found []*cluster.Network
		for n := range c.view.Networks() {
			if n.Name == here && here != "" || string(n.ID) == here {
				found = append(found, n)
			}
		}
		n, err := only("Network", here, found, func(n *cluster.Network) string { return string(n.ID) })
		if err != nil {
			return m, err
		}
		if m.Networks == nil {
			m.Networks = map[string]cluster.NetworkID{}
		}
		m.Networks[saved] = n.ID
	}
	if external == "" {
		return m, nil
	}
	n, err := c.findExternalNetwork(&NewProjectRestore{ExternalNetwork: external})
	if err == nil {
		m.External = n.ID
	}
	return m, err
}

func describeStandby(view *cluster.View, sb *cluster.Standby) Standby {
	health := view.StandbyHealth(sb, cluster.At(time.Now()))
	project, _ := view.Project(sb.Project)
	target, _ := view.BackupTarget(sb.Target)
	out := Standby{
		ID: sb.ID, ProjectID: string(project.ID), ProjectName: project.Name, TargetID: target.ID, TargetName: target.Name,
		Status: string(health.State), Fault: view.ReplaceHosts(health.Fault, ""), DataAt: optionalTime(health.Data), AgeSeconds: int64(health.Age / time.Second),
		MaxAgeSeconds: int64(sb.MaxAge / time.Second), TooOld: health.TooOld, Overwrite: sb.Overwrite, Networks: map[string]string{},
		ExternalNetwork: string(sb.Mapping.External), Members: []StandbyMember{}, Problems: describeProblems(sb.Problems),
		Obstacles: []StandbyProblem{}, Activation: describeActivation(sb.Activation),
	}
	out.Site = describeSite(view, project)
	if state := cluster.SiteState(out.Site.State); health.State == cluster.StandbyActive && (state == cluster.HandedOver || state == cluster.RunsElsewhere) {
		out.Status = "inactive" // The project has left again, and this site has no copies of it yet.
	}
	for saved, id := range sb.Mapping.Networks {
		out.Networks[saved] = string(id)
	}
	for _, m := range view.StandbyMembers(sb.ID) {
		out.Members = append(out.Members, describeStandbyMember(view, m))
	}
	return out
}

func describeStandbyMember(view *cluster.View, m *cluster.StandbyMember) StandbyMember {
	out := StandbyMember{
		ID: m.ID, Kind: string(m.Kind), Name: m.Name, Status: "ready", BackupID: string(m.Backup), DataAt: optionalTime(m.DataTime()),
		FetchedBytes: m.FetchedBytes, Fault: view.ReplaceHosts(m.Fault, ""),
	}
	if n, ok := view.Node(view.StandbyHost(m)); ok {
		out.Host = n.Name
	}
	switch {
	case m.Missing != 0:
		out.Status, out.ExpiresAt = "deleted", optionalTime(m.Missing.Add(cluster.StandbyRetention))
	case m.Fault != "":
		out.Status = "error"
	case m.Backup == "" || out.Host == "":
		out.Status = "filling"
	case view.StandbyBusy(m):
		out.Status = "updating"
	}
	return out
}

func describeProblems(problems []cluster.StandbyProblem) []StandbyProblem {
	out := []StandbyProblem{}
	for _, p := range problems {
		out = append(out, StandbyProblem{ID: p.ID, Kind: string(p.Kind), Name: p.Name, Reason: p.Reason})
	}
	return out
}
