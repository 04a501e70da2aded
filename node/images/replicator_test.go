package images

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
	"github.com/kilonova/kilonova/placement"
)

// trioOf is the copies of the first of three nodes, of which pull answers for the others.
func trioOf(t *testing.T, hints map[cluster.NodeID]placement.Hint, pull func(to cluster.NodeID) error) (*Replicator, *resttest.Cloud) {
	t.Helper()
	cloud := resttest.NewCloud(t)
	cloud.Must(&cluster.PutJoinToken{Token: cluster.JoinToken{ID: "join", Hash: cluster.Hash{9}, Uses: 2, Expires: cluster.At(time.Now().Add(time.Hour))}})
	for _, name := range []string{"n2", "n3"} {
		n := cloud.Node
		n.ID, n.Name, n.Address = cluster.NodeID(name), name, "127.0.0."+name[1:]
		cloud.Must(&cluster.EnrolNode{Token: "join", Secret: cluster.Hash{9}, Node: n})
	}
	return NewReplicator(ReplicatorConfig{
		Node: cloud.Node.ID, Cluster: cloud, Log: slog.New(slog.DiscardHandler),
		Hints: func() map[cluster.NodeID]placement.Hint { return hints },
		Reachable: func(_ context.Context, to cluster.NodeID, _ time.Duration) bool {
			return !errors.Is(pull(to), syscall.ECONNREFUSED)
		},
		Pull: func(_ context.Context, to cluster.NodeID, _ cluster.Hash, _ []cluster.NodeID) error { return pull(to) },
	}), cloud
}

// One of three nodes cannot take an image. It is active on the other two, whether that node is silent or full; but not when it only failed, nor on
// one node alone.
func TestReplicate_AFullNodeIsMadeUpForLater(t *testing.T) {
	full, broken := cluster.Errorf(cluster.NoRoom, "full"), errors.New("broken")
	for name, x := range map[string]struct {
		hints  map[cluster.NodeID]placement.Hint
		n2, n3 error
		copies int
	}{
		"all are well":      {copies: 3},
		"one is silent":     {hints: map[cluster.NodeID]placement.Hint{"n3": {Silent: true}}, copies: 2},
		"one is full":       {n2: full, copies: 2},
		"one has just died": {n3: syscall.ECONNREFUSED, copies: 2},
		"one fails":         {n3: broken},
		"both are full":     {n2: full, n3: full},
	} {
		c, _ := trioOf(t, x.hints, func(to cluster.NodeID) error { return map[cluster.NodeID]error{"n2": x.n2, "n3": x.n3}[to] })
		have, err := c.Replicate(t.Context(), cluster.Hash{1})
		if len(have) != x.copies || (err == nil) != (x.copies > 0) {
			t.Errorf("%s: %d copies instead of %d, %v", name, len(have), x.copies, err)
		}
	}
}

// Each copy takes a minute. Both are made in the same one.
func TestReplicate_CopiesAreMadeAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := trioOf(t, nil, func(cluster.NodeID) error { time.Sleep(time.Minute); return nil })
		began := time.Now()
		if have, err := c.Replicate(t.Context(), cluster.Hash{1}); len(have) != 3 || time.Since(began) != time.Minute {
			t.Errorf("%d copies after %s: %v", len(have), time.Since(began), err)
		}
	})
}

// An image is on two of three nodes. For an hour, the third says that its disk is full, and is left alone. In the next it says so no more, and has no
// room for the image all the same: it is asked ever more seldom. When it has room, it gets the image.
func TestCopies_ANodeWithoutRoomIsNotPressed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asked atomic.Int32
		began := time.Now()
		c, cloud := trioOf(t, nil, func(cluster.NodeID) error {
			asked.Add(1)
			if time.Since(began) < 2*time.Hour {
				return cluster.Errorf(cluster.NoRoom, "full")
			}
			return nil
		})
		c.cfg.Hints = func() map[cluster.NodeID]placement.Hint {
			return map[cluster.NodeID]placement.Hint{"n3": {DiskFull: time.Since(began) < time.Hour}}
		}
		id := cluster.ImageID(rest.NewUUID())
		cloud.Must(&cluster.PutImage{Image: cluster.Image{ID: id, Status: cluster.ImageActive, Visibility: cluster.Shared,
			Data: &cluster.ImageData{Root: cluster.Hash{1}, Size: 7, Nodes: []cluster.NodeID{c.cfg.Node, "n2"}}}})
		ctx, stop := context.WithCancel(t.Context())
		go c.Run(ctx)
		defer synctest.Wait()
		defer stop()
		after := func(d time.Duration) int32 { time.Sleep(d); synctest.Wait(); return asked.Load() }

		if n := after(59 * time.Minute); n != 0 {
			t.Errorf("a full node was asked %d times", n)
		}
		if n := after(time.Hour); n < 5 || n > 15 {
			t.Errorf("a node without room was asked %d times in an hour", n)
		}
		after(time.Minute + copyPause + copiesEvery)
		if img, _ := cloud.Local().Image(id); !slices.Contains(img.Data.Nodes, "n3") {
			t.Errorf("there is room now, and the image is on %v", img.Data.Nodes)
		}
	})
}

// Three of four hosts share a zone. A new image and an old one each get a copy in the other zone.
func TestCopies_AreSpreadOverZones(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, cloud := trioOf(t, nil, func(cluster.NodeID) error { return nil })
		far := cloud.Node
		far.ID, far.Name, far.Address, far.Zone, far.Capacity.DiskGiB = "n4", "n4", "127.0.0.4", "b", 1
		cloud.Must(&cluster.PutJoinToken{Token: cluster.JoinToken{ID: "far", Hash: cluster.Hash{8}, Uses: 1, Expires: cluster.At(time.Now().Add(time.Hour))}})
		cloud.Must(&cluster.EnrolNode{Token: "far", Secret: cluster.Hash{8}, Node: far})
		s := cloud.Local().Settings()
		s.SurviveHost = true
		cloud.Must(&cluster.PutSettings{Settings: s})
		old, err := c.Replicate(t.Context(), cluster.Hash{1})
		if err != nil || slices.Contains(old, far.ID) {
			t.Fatalf("while copies ignore zones, the image is on %v: %v", old, err)
		}
		id := cluster.ImageID(rest.NewUUID())
		cloud.Must(&cluster.PutImage{Image: cluster.Image{ID: id, Status: cluster.ImageActive, Visibility: cluster.Shared,
			Data: &cluster.ImageData{Root: cluster.Hash{1}, Size: 7, Nodes: old}}})
		s = cloud.Local().Settings()
		s.SurviveHost = false
		cloud.Must(&cluster.PutSettings{Settings: s})
		if have, err := c.Replicate(t.Context(), cluster.Hash{2}); len(have) != 3 || !slices.Contains(have, far.ID) {
			t.Errorf("a new image is on %v: %v", have, err)
		}
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		c.Run(ctx)
		if img, _ := cloud.Local().Image(id); len(img.Data.Nodes) != 4 {
			t.Errorf("the old image is on %v", img.Data.Nodes)
		}
	})
}
