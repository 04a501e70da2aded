package clusterapi

import (
	"context"
	"fmt"
	"math"

	"github.com/kilonova/kilonova/cluster"
)

// CopyEstimate says how much a drain or a roll copies between hosts, and how long that takes at least.
type CopyEstimate struct {
	Bytes   int64  `json:"bytes"`
	Seconds int64  `json:"seconds,omitempty"` // absent if no speed is known
	Limit   string `json:"limit,omitempty"`   // what sets that time: link or replica_build_mibps
	Text    string `json:"text"`              // all of this in words; empty if nothing is copied
}

// copyLoad is the data that crosses the network, in bytes. The limit for builds applies only to built.
type copyLoad struct{ built, other float64 }

func (l *copyLoad) add(bytes float64, built bool) {
	if built {
		l.built += bytes
	} else {
		l.other += bytes
	}
}

// diskFill returns the share of its disks' nominal size that each node uses. A node that does not say has none.
func (s *server) diskFill(ctx context.Context, view *cluster.View) map[cluster.NodeID]float64 {
	fill := map[cluster.NodeID]float64{}
	if s.Usage == nil {
		return fill
	}
	for _, u := range s.Usage.Latest(ctx) {
		if nominal := view.Allocated(u.ID).DiskGiB << 30; nominal > 0 && u.DiskTotal > 0 {
			fill[u.ID] = min(1, float64(u.DiskUsed)/float64(nominal))
		}
	}
	return fill
}

// addDrain adds what the steps of a node's drain copy. After a reboot, the servers also return.
func (l *copyLoad) addDrain(view *cluster.View, steps []cluster.DrainStep, o cluster.DrainOptions, fill float64) {
	if fill == 0 {
		fill = 1
	}
	gib := fill * (1 << 30)
	for _, step := range steps {
		if step.To == "" {
			continue
		}
		if v, ok := view.Volume(cluster.VolumeID(step.ID)); ok {
			l.add(gib*float64(v.SizeGiB), false)
		} else if snapshot, ok := view.Snapshot(cluster.SnapshotID(step.ID)); ok {
			l.add(gib*float64(snapshot.SizeGiB), false)
		} else if in, ok := view.Instance(cluster.InstanceID(step.ID)); ok {
			l.addServer(in, step, o, gib*float64(localDisksGiB(view, in)))
		}
	}
}

// addServer adds the move of a server, or the build of one of its copies.
func (l *copyLoad) addServer(in *cluster.Instance, step cluster.DrainStep, o cluster.DrainOptions, disks float64) {
	if step.Kind != cluster.DrainServer {
		l.add(disks, true)
		return
	}
	var memory float64
	if in.KeepsHostUp() {
		memory = float64(in.Spec.Size().MemoryMiB << 20)
	}
	replica := in.CurrentReplica()
	swaps := replica != nil && replica.Node == step.To
	l.add(memory, false)
	if !swaps {
		l.add(disks, replica != nil)
	}
	if o.Reboot {
		l.add(memory, false)
		if !swaps || !o.KeepReplicas {
			l.add(disks, replica != nil)
		}
	}
}

// localDisksGiB returns the size of the disks and volumes of a server that are not on shared storage.
func localDisksGiB(view *cluster.View, in *cluster.Instance) int64 {
	size := in.Spec.Size().DiskGiB
	for v := range view.VolumesOf(in.ID) {
		if !v.Backend().ClusterWide() {
			size += v.SizeGiB
		}
	}
	return size
}

// estimate takes this node's link for that of every host.
func (s *server) estimate(view *cluster.View, l copyLoad) CopyEstimate {
	e := CopyEstimate{Bytes: int64(l.built + l.other)}
	if e.Bytes == 0 {
		return e
	}
	limit := ""
	consider := func(bytes float64, bytesPerSecond int64, name, words string) {
		if bytesPerSecond <= 0 {
			return
		}
		if seconds := int64(math.Ceil(bytes / float64(bytesPerSecond))); seconds > e.Seconds {
			e.Seconds, e.Limit, limit = seconds, name, words
		}
	}
	if s.LinkMbit != nil {
		mbit := int64(s.LinkMbit())
		consider(l.built+l.other, mbit*125_000, "link", fmt.Sprintf("on a link of %d Mbit/s, and longer with slower disks", mbit))
	}
	builds := view.Settings().ReplicaBuilds
	consider(l.built, builds.BytesPerSecond(), "replica_build_mibps", fmt.Sprintf("because replica builds are limited to %d MiB/s", builds.MiBps))
	e.Text = fmt.Sprintf("About %.1f GiB are copied between hosts. ", max(0.1, float64(e.Bytes)/(1<<30)))
	if e.Limit == "" {
		e.Text += "The time is not known, because this host's link does not report its speed."
	} else {
		e.Text += fmt.Sprintf("That takes at least %s, %s.", spanInWords(e.Seconds), limit)
	}
	return e
}

var ShowRollEstimate = route("GET /roll/estimate?node&cold&allow_no_ha", forAdmins, classRead, (*call).showRollEstimate,
	spec{reply: "estimate", summary: "Estimate what a reboot of all hosts, or of one, copies",
		doc: "../operations/drain.md#how-long-it-takes"})

// showRollEstimate counts a host that it does not plan like the mean of those that it does.
func (c *call) showRollEstimate() (CopyEstimate, error) {
	req := NewRoll{Node: c.r.URL.Query().Get("node")}
	var err error
	if req.Cold, err = c.flag("cold"); err != nil {
		return CopyEstimate{}, err
	}
	if req.AllowNoHA, err = c.flag("allow_no_ha"); err != nil {
		return CopyEstimate{}, err
	}
	only, err := rolledNode(c.view, req.Node)
	if err != nil || c.Drains == nil {
		return CopyEstimate{}, err
	}
	var load copyLoad
	hosts, fill := rolledHosts(c.view, cluster.RollOptions{Only: only}), c.diskFill(c.r.Context(), c.view)
	planned, o := min(len(hosts), maxHostsPlanned), cluster.DrainOptions{Cold: req.Cold, Reboot: true, KeepReplicas: req.AllowNoHA}
	for i := range planned {
		n := hosts[i*len(hosts)/planned]
		steps, err := c.Drains.PlanDrain(c.view, n, o)
		if err != nil {
			return CopyEstimate{}, err
		}
		load.addDrain(c.view, steps, o, fill[n.ID])
	}
	scale := float64(len(hosts)) / float64(max(1, planned))
	return c.estimate(c.view, copyLoad{load.built * scale, load.other * scale}), nil
}
