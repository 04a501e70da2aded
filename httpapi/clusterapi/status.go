package clusterapi

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/health"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// Status says what a failure would cost, and which protection is missing. Administrators get that of
// the cluster, and others that of their project.
type Status struct {
	OK bool `json:"ok"` // no check is a problem

	// These are sentences about the servers and detached volumes that are not disposable. They are empty if there are none.
	HostLoss    string `json:"host_loss"`
	ClusterLoss string `json:"cluster_loss"`

	// These count the same servers by the outcome of each loss.
	HostOutcomes    map[string]int `json:"host_outcomes,omitempty"`
	ClusterOutcomes map[string]int `json:"cluster_outcomes,omitempty"`

	Zones []ZoneStatus `json:"zones,omitempty"` // only if the hosts are in several

	Checks []StatusCheck `json:"checks"` // the worst first

	// Servers has the worst first, as many as the limit allows. Total counts all.
	Servers []ServerStatus `json:"servers"`
	Total   int            `json:"total"`

	// These are the same for the detached volumes.
	Volumes     []VolumeStatus `json:"volumes"`
	VolumeTotal int            `json:"volume_total"`
}

// StatusCheck is one finding about the cluster, a project, a server or a volume.
type StatusCheck struct {
	// Name is hosts, servers, disks, volumes, failover, replicas, zones, backups, tests, off-site, target, state,
	// reserve, recycle-bin, mail, schedule, standby, encryption, networks, capacity or certificate.
	Name string `json:"name"`

	// Level is "ok", "gap" for protection that is not set up, or "problem" for what has failed.
	Level string `json:"level"`
	Text  string `json:"text"`

	// Cure is Remedy as a command, or else a command that helps. Its words in capitals must be replaced.
	Cure   string  `json:"cure,omitempty"`
	Remedy *Remedy `json:"remedy,omitempty"`

	Code  string     `json:"code,omitempty"` // tells the findings of one name apart, such as backup_damaged
	About *Concerned `json:"about,omitempty"`
}

// Concerned are the objects that a finding is about.
type Concerned struct {
	Type  string `json:"type"` // as in events
	Count int    `json:"count"`
	First []Ref  `json:"first"` // at most 50, by name

	// If After is set, the finding's text is Before, the names of the objects, and After.
	Before string `json:"before,omitempty"`
	After  string `json:"after,omitempty"`
}

// The values of StatusCheck.Level, the worst first.
const (
	levelProblem = string(health.Problem)
	levelGap     = string(health.Gap)
	levelOK      = "ok"
)

var levelOrder = map[string]int{levelProblem: 0, levelGap: 1, levelOK: 2}

var ShowStatus = route("GET /status?project_id&limit&probe", forReaders, classRead, (*call).showStatus,
	spec{reply: "status",
		summary: "Show what a failure would cost, and which protection is missing", doc: "../operations/protect.md#check"})

func (c *call) showStatus() (Status, error) {
	query := c.r.URL.Query()
	limit, err := strconv.Atoi(cmp.Or(query.Get("limit"), strconv.Itoa(rest.MaxPage)))
	if err != nil || limit < 0 {
		return Status{}, cluster.Errorf(cluster.Invalid, "The parameter limit must be a number that is not negative.")
	}
	project := c.visibleProject()
	if text := query.Get("project_id"); text != "" {
		if project, err = c.findProject(text); err != nil {
			return Status{}, err
		}
	}
	members := c.Members.Members()
	if probe, err := c.flag("probe"); err != nil {
		return Status{}, err
	} else if probe {
		members = c.probedMembers(c.r.Context())
	}
	return c.status(c, members, project, limit), nil
}

// StatusReader returns a function that computes the Status that administrators see, without its rows. That
// is safe for concurrent use, and needs no quorum. Of the Config it needs Members and Placer.
func StatusReader(c Config) func(*cluster.View) Status {
	s := &server{Config: c}
	return func(view *cluster.View) Status {
		return s.status(&call{server: s, view: view, admin: true}, s.Members.Members(), "", 0)
	}
}

// status describes one project, or all and the cluster itself, with up to limit servers and as many volumes.
func (s *server) status(read *call, members map[cluster.NodeID]Member, project cluster.ProjectID, limit int) Status {
	r := &statusReport{call: read, project: project, members: members, judge: s.judgeWith(read.view, members)}
	r.now, r.having, r.checks = r.judge.Now, map[*health.Kind][]Ref{}, []StatusCheck{}
	servers, volumes := r.judgeServers(), r.judgeVolumes()
	r.checkFindings()
	zones := r.checkZones(servers, volumes)
	r.checkSchedules()
	r.checkOrphanedBackups()
	if r.admin {
		r.checkSites()
		r.checkForks()
		r.checkStandbys()
	}
	if r.admin && project == "" {
		r.checkCluster()
	}
	for i := range r.checks {
		r.addRemedy(&r.checks[i], r.checks[i].About)
	}
	slices.SortStableFunc(r.checks, func(a, b StatusCheck) int { return levelOrder[a.Level] - levelOrder[b.Level] })
	return Status{
		OK:       len(r.checks) == 0 || r.checks[0].Level != levelProblem,
		HostLoss: r.hostLoss(), ClusterLoss: r.clusterLoss(), Zones: zones, Checks: r.checks,
		HostOutcomes: r.servers.hostLoss.counts(), ClusterOutcomes: r.servers.allLoss.counts(),
		Servers: worstRows(servers, limit, r.renderServer), Total: len(servers),
		Volumes: worstRows(volumes, limit, r.renderVolume), VolumeTotal: len(volumes),
	}
}

// judge returns the judge of a view, for one request. It reads the members once.
func (s *server) judge(view *cluster.View) *health.Judge {
	return s.judgeWith(view, s.Members.Members())
}

func (s *server) judgeWith(view *cluster.View, members map[cluster.NodeID]Member) *health.Judge {
	return &health.Judge{
		View: view, Now: time.Now(), Placer: s.Placer, KeepsQuorum: quorumWithout(members),
		Down: func(id cluster.NodeID) bool { return !members[id].Up },
	}
}

// statusReport gathers a Status.
type statusReport struct {
	*call
	project cluster.ProjectID // "" for all
	now     time.Time
	members map[cluster.NodeID]Member
	judge   *health.Judge

	having           map[*health.Kind][]Ref // the servers or volumes that have each kind of finding
	servers, volumes statusTotals
	checks           []StatusCheck
}

// argument returns how a cure names an object.
func argument(name, id string) string { return rest.Argument(name, id) }
