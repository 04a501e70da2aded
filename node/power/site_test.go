package power

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
	"github.com/kilonova/kilonova/node/reconcile"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/sim"
)

const image = "33333333-3333-4333-8333-333333333333"

// site is three simulated hosts, each with an agent and a reconciler. A guest takes 20 s to shut down.
type site struct {
	*resttest.Cloud
	t     *testing.T
	hosts []*host
	ids   map[string]cluster.InstanceID
}

type host struct {
	*sim.Driver
	id         cluster.NodeID
	file, boot string
	agent      atomic.Pointer[Agent]
	powerOffs  atomic.Int32
	deaf       atomic.Bool // its guests ignore the power button
	frozen     atomic.Bool // every call but a destroy hangs
	stop       func()
}

func (h *host) Stop(ctx context.Context, id cluster.InstanceID, how virt.StopMode) error {
	if how == virt.Shutdown && h.frozen.Load() {
		<-ctx.Done()
	}
	if how == virt.Shutdown && (h.deaf.Load() || h.frozen.Load()) {
		return ctx.Err()
	}
	return h.Driver.Stop(ctx, id, how)
}

func (h *host) Domains(ctx context.Context) ([]virt.Domain, error) {
	if h.frozen.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return h.Driver.Domains(ctx)
}

type images struct{ reconcile.Images }

func (images) Base(cluster.BootImage) (string, string, bool) { return "/base", "qcow2", true }

func onSite(t *testing.T, test func(s *site)) {
	synctest.Test(t, func(t *testing.T) {
		s := &site{Cloud: resttest.NewCloud(t), t: t, ids: map[string]cluster.InstanceID{}}
		s.Must(&cluster.PutJoinToken{Token: cluster.JoinToken{ID: "t", Hash: cluster.Hash{1}, Uses: 2, Expires: cluster.At(time.Now().Add(time.Hour))}})
		for i := range 3 {
			n := s.Node
			if i > 0 {
				n.ID, n.Name, n.Address = cluster.NodeID(fmt.Sprint("n", i)), fmt.Sprint("host", i), fmt.Sprint("192.0.2.10", i)
				s.Must(&cluster.EnrolNode{Token: "t", Secret: cluster.Hash{1}, Node: n})
			}
			d, err := sim.New(sim.Config{Boot: time.Second, Shutdown: 20 * time.Second})
			if err != nil {
				t.Fatal(err)
			}
			h := &host{Driver: d, id: n.ID, file: filepath.Join(t.TempDir(), "power"), stop: func() {}}
			t.Cleanup(func() { h.stop(); d.Close() })
			s.hosts = append(s.hosts, h)
		}
		s.Must(&cluster.PutImage{Image: cluster.Image{ID: image, Owner: s.Projs["admin"], Name: "tiny", Status: cluster.ImageActive,
			Visibility: cluster.Public, Format: cluster.ImageFormat{Disk: "qcow2", Container: "bare"},
			Data: &cluster.ImageData{Root: cluster.Hash{9}, Size: 1, MD5: strings.Repeat("0", 32), SHA512: strings.Repeat("0", 128), Nodes: []cluster.NodeID{s.Node.ID}}}})
		s.run("first", 0, 1, 2)
		test(s)
	})
}

// run starts or restarts the daemons of some hosts, in a boot of that name.
func (s *site) run(boot string, hosts ...int) {
	log := slog.New(slog.DiscardHandler)
	for _, i := range hosts {
		s.hosts[i].stop()
	}
	for _, i := range hosts {
		h := s.hosts[i]
		a := New(Config{Node: h.id, ClusterID: s.Local().Authority().ClusterID, Cluster: s, Driver: h, Ask: s.ask, File: h.file, Boot: boot,
			Timeout: time.Minute, Log: log, PowerOff: func(context.Context) error { h.powerOffs.Add(1); return nil }})
		l := reconcile.New(reconcile.Config{Node: h.id, Cluster: s, Driver: h, Images: images{}, Power: a, Log: log, Incarnation: boot, LastKnown: h.boot})
		ctx, cancel := context.WithCancel(context.Background())
		var wg sync.WaitGroup
		wg.Go(func() { a.Run(ctx) })
		wg.Go(func() { l.Run(ctx) })
		h.agent.Store(a)
		h.boot, h.stop = boot, func() { h.agent.Store(nil); cancel(); wg.Wait() }
	}
}

func (s *site) ask(_ context.Context, id cluster.NodeID) (peer.PowerStatus, error) {
	for _, h := range s.hosts {
		if a := h.agent.Load(); h.id == id && a != nil {
			return a.PowerStatus(), nil
		}
	}
	return peer.PowerStatus{}, errors.New("connection refused")
}

func (s *site) create(name string, on int, metadata map[string]string) {
	node := s.hosts[on].id
	s.ids[name] = cluster.InstanceID(fmt.Sprint("11111111-1111-4111-8111-11111111111", len(s.ids)))
	s.Must(&cluster.CreateInstances{Request: "req-1", Project: s.Projs["admin"], User: s.Users["admin"],
		Spec:  cluster.Spec{Image: image, Metadata: metadata, Flavor: cluster.Flavor{ID: "1", Name: "tiny", VCPUs: 1, MemoryMiB: 64, DiskGiB: 1}},
		Items: []cluster.NewInstance{{ID: s.ids[name], Name: name, Hostname: name, Node: node, Explanation: &cluster.Explanation{Node: node}}}})
	time.Sleep(5 * time.Second)
}

// after waits, and then checks which guests run.
func (s *site) after(seconds time.Duration, want ...string) {
	s.t.Helper()
	time.Sleep(seconds * time.Second)
	var got []string
	for _, h := range s.hosts {
		domains, _ := h.Driver.Domains(s.t.Context())
		for _, d := range domains {
			if in, _ := s.Local().Instance(d.ID); d.Power == virt.PowerRunning {
				got = append(got, in.Spec.Name)
			}
		}
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		s.t.Fatalf("%v run, want %v", got, want)
	}
}

func (s *site) wantPowerOffs(want int32) {
	s.t.Helper()
	for i, h := range s.hosts {
		if got := h.powerOffs.Load(); got != want {
			s.t.Fatalf("host %d was powered off %d times, want %d", i, got, want)
		}
	}
}

func (s *site) wantMayGo(host int, want bool) {
	s.t.Helper()
	if waitsFor := s.hosts[host].agent.Load().ShutDownHost(); (waitsFor == "") != want {
		s.t.Fatalf("host %d waits for %q", host, waitsFor)
	}
}
