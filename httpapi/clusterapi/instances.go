package clusterapi

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/health"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/recyclebin"
)

const (
	defaultInstances = 50
	maxInstances     = 1000
)

// Load is the latest sample of a running server. What is unknown is omitted.
type Load struct {
	CPU    *float64 `json:"cpu,omitempty"`    // 0 to 1, of its vCPUs
	Memory int64    `json:"memory,omitempty"` // bytes
	Uptime int64    `json:"uptime,omitempty"` // seconds on its present host

	Disk    *float64 `json:"disk,omitempty"`    // bytes read and written per second
	Network *float64 `json:"network,omitempty"` // bytes received and sent per second
	IOPS    *float64 `json:"iops,omitempty"`    // reads and writes per second
	Latency *float64 `json:"latency,omitempty"` // their mean, in microseconds

	CPUWait     *float64 `json:"cpu_wait,omitempty"`     // the share of time that its vCPUs waited for a host CPU
	Throttled   *float64 `json:"throttled,omitempty"`    // 1 if it was at a limit of its vCPUs, disks or NICs
	ReplicaWait *float64 `json:"replica_wait,omitempty"` // the share of time that its replica owed an answer
	FileSystem  *float64 `json:"file_system,omitempty"`  // the used share of its fullest file system
}

// LoadReader reads the latest samples of the guests of all nodes.
type LoadReader interface {
	// Loads returns a function that looks a sample up. It does not wait for nodes that do not answer.
	Loads(ctx context.Context) func(*cluster.Instance) Load
}

// Instances is a page of the list of servers.
type Instances struct {
	Instances []ListedInstance `json:"instances"`
	Total     int              `json:"total"` // on all pages
}

// ListedInstance is a server with its load and its protection.
type ListedInstance struct {
	Ref
	InstanceState
	Project    Ref        `json:"project"`
	Host       string     `json:"host,omitempty"` // for administrators
	Addresses  []string   `json:"addresses"`
	Tags       []string   `json:"tags"`
	Flavor     string     `json:"flavor"`
	VCPUs      int64      `json:"vcpus"`
	MemoryMiB  int64      `json:"memory_mib"`
	Created    time.Time  `json:"created"`
	Load       Load       `json:"load"`
	Protection Protection `json:"protection"`

	Restorable bool      `json:"restorable"`          // a recycle bin would keep it
	KeptUntil  time.Time `json:"kept_until,omitzero"` // of one that is in the recycle bin
}

// InstanceState is what a server is doing, in Nova's terms.
type InstanceState struct {
	Status    string `json:"status"`
	Task      string `json:"task,omitempty"`
	Progress  int    `json:"progress,omitempty"` // per cent
	Locked    bool   `json:"locked,omitempty"`
	HostDown  bool   `json:"host_down,omitempty"` // the rest is what the host last reported
	Trial     string `json:"trial,omitempty"`     // "drill" or "test" if it belongs to one
	Elsewhere string `json:"elsewhere,omitempty"` // "standby" or "taken_over" if another cluster runs it

	HandedOver bool `json:"handed_over,omitempty"` // it was taken over in a switch, and has written nothing here since
}

// instanceList answers one request for the list of servers.
type instanceList struct {
	*call
	judge *health.Judge
	loads func(*cluster.Instance) Load
}

var ListInstances = route("GET /instances?q&status&tag&cd&host&protected&elsewhere&all_projects&sort&descending&limit&offset",
	forGrantees, classSlow, (*call).listInstances,
	spec{summary: "List servers with their load and protection", doc: "search.md#servers"})

func (c *call) listInstances() (Instances, error) {
	limit, limitErr := c.number("limit", defaultInstances, maxInstances)
	offset, offsetErr := c.number("offset", 0, math.MaxInt32)
	if err := cmp.Or(limitErr, offsetErr); err != nil {
		return Instances{}, err
	}
	l := &instanceList{call: c, judge: c.judge(c.view), loads: func(*cluster.Instance) Load { return Load{} }}
	if c.Loads != nil {
		l.loads = c.Loads.Loads(c.r.Context())
	}
	matches, err := l.matches()
	if err == nil {
		err = l.sort(matches)
	}
	if err != nil {
		return Instances{}, err
	}
	page := Instances{Instances: []ListedInstance{}, Total: len(matches)}
	for _, in := range matches[min(offset, page.Total):min(offset+limit, page.Total)] {
		page.Instances = append(page.Instances, l.render(in))
	}
	return page, nil
}

// matches returns the instances that pass the filters.
func (l *instanceList) matches() (matches []*cluster.Instance, err error) {
	query, project := l.r.URL.Query(), l.project
	text, status := newSearchText(query.Get("q")), strings.ToUpper(query.Get("status"))
	tag, host, byProtection := query.Get("tag"), query.Get("host"), query.Get("protected") != ""
	runBy, cd := query.Get("elsewhere"), cluster.ImageID(query.Get("cd"))
	all, allErr := l.flag("all_projects")
	protected, protectedErr := l.flag("protected")
	if err := cmp.Or(allErr, protectedErr); err != nil {
		return nil, err
	}
	if (all || host != "") && !l.admin {
		return nil, cluster.Errorf(cluster.Forbidden, "Only administrators may use the parameters all_projects and host.")
	}
	if all {
		project = ""
	}
	named := func(in *cluster.Instance) bool {
		rank, _ := text.rank(l.view, new(describeInstance(in)))
		return rank != noMatch
	}
	candidates := l.view.InstancesOf(project, nil)
	// A whole ID finds only its server. Commands ask so for each server that they wait for.
	if in, ok := l.view.Instance(cluster.InstanceID(text)); ok {
		if project != "" && in.Project != project {
			return nil, nil
		}
		candidates = slices.Values([]*cluster.Instance{in})
	}
	for in := range candidates {
		switch shown := osapi.ServerStatus(in); {
		case !l.seesServer(in):
		case status == "" && shown == osapi.VMStatuses[cluster.VMSoftDeleted], status != "" && status != shown:
		case tag != "" && !slices.Contains(in.Spec.Tags, tag), host != "" && host != l.hostName(in.Node):
		case runBy != "" && runBy != elsewhere(in) && (runBy != "any" || elsewhere(in) == ""), text != "" && !named(in):
		case cd != "" && !slices.ContainsFunc(in.Drives(), func(d cluster.Drive) bool { return d.Medium.Image == cd }):
		case byProtection && protected != (l.protection(in).HA == "protected"):
		default:
			matches = append(matches, in)
		}
	}
	return matches, nil
}

func (l *instanceList) protection(in *cluster.Instance) Protection {
	return l.protectionOf(l.judge, in, l.admin)
}

func (l *instanceList) hostDown(in *cluster.Instance) bool {
	n, ok := l.view.Node(in.Node)
	return ok && (n.Lost != nil || l.judge.Down(n.ID))
}

// load is unknown for a guest that has stopped since its last sample.
func (l *instanceList) load(in *cluster.Instance) Load {
	if power := in.Status.Power; power != cluster.PowerRunning && power != cluster.PowerPaused || l.hostDown(in) {
		return Load{}
	}
	return l.loads(in)
}

func (l *instanceList) render(in *cluster.Instance) ListedInstance {
	flavor := &in.Spec.Flavor
	var keptUntil time.Time
	if in.Mode.Reclaim != 0 {
		keptUntil = in.Mode.Reclaim.Std()
	}
	return ListedInstance{
		Ref: Ref{ID: string(in.ID), Name: in.Spec.Name},
		InstanceState: InstanceState{
			Status: osapi.ServerStatus(in), Task: string(in.Status.Task), Progress: in.Status.Progress,
			Locked: in.Spec.Locked != "", HostDown: l.hostDown(in), Trial: trialOf(l.view, in.Project), Elsewhere: elsewhere(in),
			HandedOver: elsewhere(in) == "taken_over" && in.Mode.Takeover.HandedOver,
		},
		Project: l.projectRef(in.Project), Host: l.hostName(in.Node),
		Addresses: addressesOf(l.view, in.Ports, false), Tags: append([]string{}, in.Spec.Tags...),
		Flavor: flavor.Name, VCPUs: flavor.VCPUs, MemoryMiB: flavor.MemoryMiB, Created: in.Times.Created.Std(),
		Load: l.load(in), Protection: l.protection(in), KeptUntil: keptUntil,
		Restorable: l.view.Restorable(in) && (in.InRecycleBin() || !recyclebin.Declines(l.view, in.Project)),
	}
}
