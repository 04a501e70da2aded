package node

import (
	"context"
	"crypto/sha256"
	"errors"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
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

// hasChunk tells whether the bytes of an image of one chunk lie in a node's data directory.
func (r *running) hasChunk(t *testing.T, data []byte) bool {
	t.Helper()
	name := cluster.Hash(sha256.Sum256(data)).String()
	_, err := os.Stat(filepath.Join(r.cfg.DataDir, "images", "chunks", name[:2], name))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		t.Fatal(err)
	}
	return err == nil
}

// An image is uploaded through a node that does not lead. As soon as it is active, all three nodes have its bytes. One that joins later gets them
// when it is to run a server of it, and says in its log how far it is.
func TestImage_IsOnThreeNodesBeforeItIsActive(t *testing.T) {
	l, n1, n2, n3 := trio(t)
	a, data := newAdministrator(t, n1, n2), noise(2<<20)
	image := a.upload(n2, data)
	for _, n := range []*running{n1, n2, n3} {
		if !n.hasChunk(t, data) {
			t.Errorf("the image is active, and %s does not have it", n.cfg.Name)
		}
	}

	said := &journal{}
	cfg := l.config(4)
	cfg.Log = slog.New(slog.NewTextHandler(said, nil))
	if err := Join(t.Context(), cfg, n1.cfg.Bind, l.token(n1, nil)); err != nil {
		t.Fatal(err)
	}
	n4 := l.run(cfg)
	l.until("the fourth is there", func() bool {
		nodes, err := n1.nodes()
		return err == nil && nodes["n4"].State == "up" && nodes["n4"].Status == "enabled"
	})
	if n4.hasChunk(t, data) {
		t.Error("the fourth node has the image before it needs it")
	}
	if status := a.call(n1, "POST", "/compute/v2.1/flavors", "application/json", []byte(`{"flavor":{"name":"s","vcpus":1,"ram":64,"disk":1,"id":"s1"}}`), nil); status != 200 {
		t.Fatalf("make a flavor: %d", status)
	}
	var made struct{ Server struct{ ID, Status string } }
	server := []byte(`{"server":{"name":"s","imageRef":"` + image + `","flavorRef":"s1","availability_zone":"nova:n4"}}`)
	if status := a.call(n1, "POST", "/compute/v2.1/servers", "application/json", server, &made); status != 202 {
		t.Fatalf("make a server on the fourth node: %d", status)
	}
	l.until("the server runs", func() bool {
		a.call(n1, "GET", "/compute/v2.1/servers/"+made.Server.ID, "", nil, &made)
		return made.Server.Status == "ACTIVE"
	})
	if !n4.hasChunk(t, data) || !strings.Contains(said.String(), "fetch image") || !strings.Contains(said.String(), "percent=100") {
		t.Errorf("the server runs where the image was not; fetched: %v; the node said:\n%s", n4.hasChunk(t, data), said.String())
	}
}

// One of three nodes does not answer: an image is active on the other two, or nobody could upload while a host is repaired. Then that node is given up, and
// another takes its place. It gets what the two have: the image of which a copy was lost, and the one that never had a third.
func TestImage_ALostCopyIsMadeUpFor(t *testing.T) {
	l, n1, n2, n3 := trio(t)
	a, lost, short := newAdministrator(t, n1, n2), noise(1<<20), noise(2<<20)
	a.upload(n2, lost)
	if err := n3.stop(); err != nil {
		t.Fatal(err)
	}
	l.until("the third is missed", func() bool { nodes, err := n2.nodes(); return err == nil && nodes["n3"].State == "down" })
	a.upload(n2, short)
	if !n1.hasChunk(t, short) || !n2.hasChunk(t, short) {
		t.Error("the image is active, and not on both nodes that are there")
	}
	if err := n1.ask(http.MethodDelete, "/nodes/n3?force=true", nil, nil); err != nil {
		t.Fatal(err)
	}
	n4 := l.join(4, n1)
	l.until("the fourth has both images", func() bool { return n4.hasChunk(t, lost) && n4.hasChunk(t, short) })
}

// trioOf is the copies of the first of three nodes, of which pull answers for the others.
func trioOf(t *testing.T, hints map[cluster.NodeID]placement.Hint, pull func(to cluster.NodeID) error) (*copies, *resttest.Cloud) {
	t.Helper()
	cloud := resttest.NewCloud(t)
	cloud.Must(&cluster.PutJoinToken{Token: cluster.JoinToken{ID: "join", Hash: cluster.Hash{9}, Uses: 2, Expires: cluster.At(time.Now().Add(time.Hour))}})
	for _, name := range []string{"n2", "n3"} {
		n := cloud.Node
		n.ID, n.Name, n.Address = cluster.NodeID(name), name, "127.0.0."+name[1:]
		cloud.Must(&cluster.EnrolNode{Token: "join", Secret: cluster.Hash{9}, Node: n})
	}
	return &copies{
		self: cloud.Node.ID, state: cloud, log: slog.New(slog.DiscardHandler),
		hints: func() map[cluster.NodeID]placement.Hint { return hints },
		answers: func(_ context.Context, to cluster.NodeID, _ time.Duration) bool {
			return !errors.Is(pull(to), syscall.ECONNREFUSED)
		},
		pull: func(_ context.Context, to cluster.NodeID, _ cluster.Hash, _ []cluster.NodeID) error { return pull(to) },
	}, cloud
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
		c.hints = func() map[cluster.NodeID]placement.Hint {
			return map[cluster.NodeID]placement.Hint{"n3": {DiskFull: time.Since(began) < time.Hour}}
		}
		id := cluster.ImageID(rest.NewUUID())
		cloud.Must(&cluster.PutImage{Image: cluster.Image{ID: id, Status: cluster.ImageActive, Visibility: cluster.Shared,
			Data: &cluster.ImageData{Root: cluster.Hash{1}, Size: 7, Nodes: []cluster.NodeID{c.self, "n2"}}}})
		ctx, stop := context.WithCancel(t.Context())
		go c.run(ctx)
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
