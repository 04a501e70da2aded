package images

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/placement"
	"github.com/kilonova/kilonova/virt/disk"
)

// How often the leader looks for images that are on too few nodes.
const (
	copiesEvery = 5 * time.Second
	copyPause   = 10 * time.Minute // the longest before one that failed is tried again
	forgetAfter = time.Hour        // a failure of a copy that nobody wants any more

	pingTimeout = 3 * time.Second // for a node that failed to take a copy

	fewestCopies = 2 // that an image is active with when other nodes are silent
)

// Cluster is the replicated state as a Replicator uses it.
type Cluster interface {
	Local() *cluster.View
	Propose(context.Context, cluster.Command) (cluster.Result, error)
}

// ReplicatorConfig holds the dependencies of a Replicator.
type ReplicatorConfig struct {
	Node    cluster.NodeID
	Cluster Cluster

	// Pull tells a node to fetch the data with the given root from the nodes in from.
	Pull func(ctx context.Context, to cluster.NodeID, root cluster.Hash, from []cluster.NodeID) error

	// Reachable reports whether a node responds within the timeout.
	Reachable func(ctx context.Context, node cluster.NodeID, timeout time.Duration) bool

	Hints func() map[cluster.NodeID]placement.Hint
	Log   *slog.Logger
}

// Replicator keeps each image on enough nodes. The node that receives a new image replicates it
// before the image becomes active. If a node is removed later, or was down at that time, the leader
// adds the missing copies.
type Replicator struct{ cfg ReplicatorConfig }

// NewReplicator returns a Replicator. The leader runs its Run method.
func NewReplicator(c ReplicatorConfig) *Replicator { return &Replicator{cfg: c} }

// Replicate copies a blob that is on this node to as many others as an image needs, and returns all that have it. Nodes that are
// silent or have no room are made up for later, as long as two nodes have it now: one that is down for a day, or full, must not keep
// everybody from uploading.
func (c *Replicator) Replicate(ctx context.Context, root cluster.Hash) ([]cluster.NodeID, error) {
	view := c.cfg.Cluster.Local()
	have := []cluster.NodeID{c.cfg.Node}
	if self, ok := view.Node(c.cfg.Node); ok && self.Witness {
		have = nil // it has the blob for as long as it takes others to fetch it
	}
	hints := c.cfg.Hints()
	all := c.candidates(view, hints, have)
	next := spreadOverZones(view, have, slices.DeleteFunc(slices.Clone(all), func(id cluster.NodeID) bool { return hints[id].Silent }))
	unable := len(all) - len(next)
	for len(have) < wanted(view) && len(next) > 0 {
		n := min(wanted(view)-len(have), len(next))
		took, excused := c.pullAll(ctx, root, append(slices.Clone(have), c.cfg.Node), next[:n])
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		have, unable, next = append(have, took...), unable+excused, next[n:]
	}
	if len(have) < max(1, wanted(view)-unable, min(wanted(view), fewestCopies)) {
		return nil, cluster.Errorf(cluster.Unavailable, "the image could be copied to only %d of %d nodes", len(have), wanted(view))
	}
	slices.Sort(have)
	return have, nil
}

// pullAll tells the nodes in to, in parallel, to fetch a blob. It returns the nodes that succeeded,
// and how many of the others are full or unreachable.
func (c *Replicator) pullAll(ctx context.Context, root cluster.Hash, from, to []cluster.NodeID) (took []cluster.NodeID, unable int) {
	var (
		all sync.WaitGroup
		mu  sync.Mutex
	)
	for _, id := range to {
		all.Go(func() {
			err := c.cfg.Pull(ctx, id, root, from)
			if err != nil {
				c.cfg.Log.Warn("failed to copy new image to node, will try other nodes if there are any", "root", root, "to", id, "err", err)
			}
			excused := err != nil && (cluster.CodeOf(err) == cluster.NoRoom || !c.cfg.Reachable(ctx, id, pingTimeout)) // gossip may not know yet
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				took = append(took, id)
			} else if excused {
				unable++
			}
		})
	}
	all.Wait()
	return took, unable
}

// wanted is how many nodes an image needs in a cluster.
func wanted(view *cluster.View) int {
	n := 0
	for range view.Hypervisors() {
		n++
	}
	return min(n, wantedCopies)
}

// candidates are the nodes that can take a copy: those with the fewest bytes promised first, silent ones last.
func (c *Replicator) candidates(view *cluster.View, hints map[cluster.NodeID]placement.Hint, have []cluster.NodeID) []cluster.NodeID {
	var out []cluster.NodeID
	free := map[cluster.NodeID]int64{}
	for n := range view.Hypervisors() {
		if slices.Contains(have, n.ID) {
			continue
		}
		out = append(out, n.ID)
		free[n.ID] = n.Capacity.Limit().DiskGiB - view.Reserved(n.ID).DiskGiB
		if hints[n.ID].Silent || hints[n.ID].DiskFull {
			free[n.ID] -= 1 << 40
		}
	}
	slices.SortStableFunc(out, func(a, b cluster.NodeID) int {
		switch {
		case free[a] > free[b]:
			return -1
		case free[a] < free[b]:
			return 1
		}
		return 0
	})
	return out
}

// inOneZone returns the zone that all of some nodes are in, or "" if they are in several or copies ignore zones.
func inOneZone(view *cluster.View, nodes []cluster.NodeID) string {
	zone := view.ZoneToAvoid(nodes[0])
	if slices.ContainsFunc(nodes, func(id cluster.NodeID) bool { return view.ZoneToAvoid(id) != zone }) {
		return ""
	}
	return zone
}

// spreadOverZones reorders candidates so that the first two copies are in different zones.
func spreadOverZones(view *cluster.View, have, candidates []cluster.NodeID) []cluster.NodeID {
	all := slices.Concat(have, candidates)
	if len(all) == 0 {
		return nil
	}
	zone := view.ZoneToAvoid(all[0])
	if i := slices.IndexFunc(all, func(id cluster.NodeID) bool { return view.ZoneToAvoid(id) != zone }); i > len(have) {
		first := all[i]
		all = slices.Insert(slices.Delete(all, i, i+1), len(have), first)
	}
	return all[len(have):]
}

// failures are the copies that could not be made, and when each is tried again.
type failures map[copyOf]failure

type copyOf struct {
	root cluster.Hash
	to   cluster.NodeID
}

type failure struct {
	pause time.Duration
	until time.Time
}

// add has a copy wait for twice as long as the last time.
func (f failures) add(c copyOf) {
	pause := backoff.Policy{Min: copiesEvery, Max: copyPause}.Next(f[c].pause)
	f[c] = failure{pause, time.Now().Add(pause)}
}

// forget drops those that nobody has wanted for long.
func (f failures) forget() {
	maps.DeleteFunc(f, func(_ copyOf, last failure) bool { return time.Since(last.until) > forgetAfter })
}

// Run looks for images on too few nodes until ctx ends.
func (c *Replicator) Run(ctx context.Context) {
	failed := failures{}
	for {
		failed.forget()
		view := c.cfg.Cluster.Local()
		for img := range view.Images() {
			if img.Data != nil && img.Status == cluster.ImageActive {
				c.addCopy(ctx, view, img, failed)
			}
		}
		if !backoff.Sleep(ctx, copiesEvery) {
			return
		}
	}
}

// addCopy adds one copy of an image that has too few copies on reachable nodes, or all of them in one zone.
func (c *Replicator) addCopy(ctx context.Context, view *cluster.View, img *cluster.Image, failed failures) {
	hints := c.cfg.Hints()
	var alive []cluster.NodeID
	for _, id := range img.Data.Nodes {
		if _, ok := view.Node(id); ok && !hints[id].Silent {
			alive = append(alive, id)
		}
	}
	if len(alive) == 0 {
		return
	}
	enough, zone := len(alive) >= wanted(view), inOneZone(view, alive)
	if enough && zone == "" {
		return
	}
	for _, id := range spreadOverZones(view, alive, c.candidates(view, hints, img.Data.Nodes)) {
		one := copyOf{img.Data.Root, id}
		if enough && view.ZoneToAvoid(id) == zone || hints[id].Silent || hints[id].DiskFull || time.Now().Before(failed[one].until) {
			continue
		}
		bounded, cancel := context.WithTimeout(ctx, disk.CopyTime(img.Data.Size))
		err := c.cfg.Pull(bounded, id, img.Data.Root, alive)
		cancel()
		if err != nil {
			if ctx.Err() != nil {
				return
			}
			failed.add(one)
			c.cfg.Log.Warn("failed to copy under-replicated image, will retry", "image", img.ID, "to", id, "err", err)
			continue
		}
		op := &cluster.AddImageNode{ID: img.ID, Root: img.Data.Root, Node: id}
		if err := loop.Propose(ctx, c.cfg.Cluster, op); err != nil {
			c.cfg.Log.Warn("failed to record new copy of image, will retry", "image", img.ID, "on", id, "err", err)
			return
		}
		c.cfg.Log.Info("copied image to node", "image", img.ID, "to", id)
		return
	}
}
