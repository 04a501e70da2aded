package clusterapi

import (
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/health"
)

// Forecast is what becomes of the instances of a node if that dies.
type Forecast struct {
	Node           string `json:"node"`
	Restarted      int    `json:"restarted"`        // started elsewhere
	NoCapacity     Named  `json:"no_capacity"`      // should be, but no node has the capacity
	CannotFailOver Named  `json:"cannot_fail_over"` // ask for it and cannot, each with the reason
	Waiting        int    `json:"waiting"`          // do not ask for it, and wait for their node
	Replicas       int    `json:"replicas"`         // current ones of other nodes' instances, which it keeps: others are made elsewhere
	Quorum         bool   `json:"quorum"`           // the others can still agree
}

// Named are instances that are all counted, and of which the first are named.
type Named struct {
	Count int      `json:"count"`
	First []string `json:"first"`
}

func (n *Named) add(name string) {
	n.Count++
	if len(n.First) < maxNamed {
		n.First = append(n.First, name)
	}
}

// Check is what the loss of each node would mean, and whether the room is there that is to be kept.
type Check struct {
	Nodes   []Forecast   `json:"nodes"`
	Zones   []ZoneStatus `json:"zones,omitempty"` // as in Status
	Reserve struct {
		Nodes int  `json:"nodes"` // for whose loss room is kept; 0: for none
		Kept  bool `json:"kept"`  // it is there
	} `json:"reserve"`
	Replicas struct {
		Asked   int `json:"asked"`   // instances that ask for one
		Current int `json:"current"` // and have one that they can be started from
	} `json:"replicas"`
	ThirdCopies struct {
		Asked   int `json:"asked"`   // instances that ask for three copies
		Current int `json:"current"` // and have them
	} `json:"third_copies,omitzero"`
	Volumes struct {
		Asked  int   `json:"asked"`  // volumes that ask for a second copy, and that no instance has, or a shelved one
		Copied int   `json:"copied"` // and are on two nodes, neither of which is taken for dead
		Failed Named `json:"failed"` // whose copy could not be made, or not be made larger, each with the reason
	} `json:"volumes"`
	Damaged Named `json:"damaged"` // instances with a damaged disk or copies that differ, each with the reason

	LostVolumes Named `json:"lost_volumes"` // whose file is lost or outdated, each with the reason

	Failover Failover `json:"failover"`

	Storage []StorageAlert `json:"storage"`
}

// maxNamed bounds how many instances a forecast names of each sort.
const maxNamed = 50

var ShowCheck = route("GET /check", forAdmins, classRead, (*call).check,
	spec{summary: "Predict the effect of losing each node", doc: "#cluster"})

func (c *call) check() (Check, error) {
	return CheckCluster(c.Config, c.view), nil
}

// CheckCluster returns what the loss of each node would mean. It uses Config.Members and
// Config.Placer. Like the status, it leaves out standbys, drills and restore tests.
func CheckCluster(c Config, view *cluster.View) Check {
	j := (&server{Config: c}).judge(view)
	res := Check{Nodes: []Forecast{}, Failover: failoverOf(view), Storage: storageAlertsOf(view)}
	res.Damaged.First, res.LostVolumes.First, res.Volumes.Failed.First = []string{}, []string{}, []string{}
	forecasts := map[cluster.NodeID]*Forecast{}
	for n := range view.Nodes() {
		forecasts[n.ID] = &Forecast{
			Node: n.Name, NoCapacity: Named{First: []string{}}, CannotFailOver: Named{First: []string{}}, Quorum: j.KeepsQuorum(n.ID),
		}
	}
	for in := range view.Instances() {
		if !health.IsOwn(view, in) {
			continue
		}
		if f := forecasts[in.Node]; f != nil {
			f.add(j, in)
		}
		for _, r := range res.countCopies(view, in) {
			if f := forecasts[r.Node]; f != nil {
				f.Replicas++
			}
		}
	}
	res.countVolumes(view)
	for _, f := range forecasts {
		res.Nodes = append(res.Nodes, *f)
	}
	slices.SortFunc(res.Nodes, func(a, b Forecast) int { return strings.Compare(a.Node, b.Node) })
	res.Reserve.Nodes, res.Reserve.Kept = c.Placer.Reserve()
	if len(j.Zones()) > 0 {
		res.Zones = StatusReader(c)(view).Zones
	}
	return res
}

// add counts a server of the node. The quorum is shown apart.
func (f *Forecast) add(j *health.Judge, in *cluster.Instance) {
	forecast := j.Failover(in)
	switch forecast.LosesQuorum = false; {
	case !health.IsLive(in):
	case forecast.State == health.Off:
		f.Waiting++
	case forecast.Obstacle == health.NoObstacle || forecast.Obstacle == health.Unconfirmed:
		f.Restarted++
	case forecast.Obstacle == health.NoCapacity:
		f.NoCapacity.add(string(in.ID))
	case forecast.Obstacle == health.Pinned:
		f.CannotFailOver.add(string(in.ID) + ": " + j.View.ReplaceHosts(j.View.Stays(in), ""))
	default:
		f.CannotFailOver.add(string(in.ID) + ": " + forecast.Why(j.View, in, true))
	}
}

// countCopies looks at the copies of a server's disks, and returns its good replicas.
func (c *Check) countCopies(view *cluster.View, in *cluster.Instance) (current []*cluster.Replica) {
	if in.Wanted == cluster.WantDeleted {
		return nil
	}
	if p := view.Primary(in); p.Suspect() && p.Volume == "" {
		c.Damaged.add(string(in.ID) + ": " + p.Note)
	}
	if in.Node != "" && view.AsksReplica(in) {
		c.Replicas.Asked++
	}
	asksThird := in.Node != "" && view.AsksThird(in)
	if asksThird {
		c.ThirdCopies.Asked++
	}
	for _, one := range view.Copies(in) {
		switch {
		case one.Condition != cluster.CopyGood:
		case one.Role == cluster.CopyReplica:
			c.Replicas.Current, current = c.Replicas.Current+1, append(current, in.Replica)
		case one.Role == cluster.CopyThird && asksThird:
			c.ThirdCopies.Current, current = c.ThirdCopies.Current+1, append(current, in.Third)
		}
	}
	return current
}

// countVolumes looks at lost volumes, and at the second copies of those that no instance has.
func (c *Check) countVolumes(view *cluster.View) {
	for v := range view.Volumes() {
		if health.IsLost(view, v) {
			c.LostVolumes.add(string(v.ID) + ": " + view.ReplaceHosts(withoutCommand(v.Fault), ""))
		}
		if !view.WantsCopy(v) || !health.IsDetached(view, v) && !v.Shelved() {
			continue
		}
		if c.Volumes.Asked++; view.VolumeTwofold(v) {
			c.Volumes.Copied++
		}
		if why := v.File.Copy.Why; why != "" {
			c.Volumes.Failed.add(string(v.ID) + ": " + why)
		}
	}
}
