package sanpools_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/san"
	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/node/cephfence"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/node/sanpools"
	"github.com/kilonova/kilonova/node/sanpools/santest"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

const mib = 1 << 20

func allowed(context.Context) error { return nil }

// site is two nodes that share the pool.
type site struct {
	*santest.Array
	t        *testing.T
	one, two *sanpools.Pool
}

func newArray(t *testing.T) *site {
	testenv.Slow(t)
	testenv.NeedPrograms(t, "qemu-img", "qemu-io")
	return &site{Array: santest.New(t, 512*mib), t: t}
}

func newSite(t *testing.T) *site {
	s := newArray(t)
	n := s.Node.Clone()
	pool, _ := s.Local().Pool("array")
	n.ID, n.Name, n.Address, n.Voter, n.Host.Traits = "two", "two", "192.0.2.2", cluster.VoterAuto, []string{pool.Trait()}
	s.Must(&cluster.PutJoinToken{Token: cluster.JoinToken{ID: "join", Hash: cluster.Hash{1}, Uses: 1, Expires: cluster.At(time.Now().Add(time.Hour))}})
	s.Must(&cluster.EnrolNode{Token: "join", Secret: cluster.Hash{1}, Node: *n})
	s.one, s.two = s.start(s.Node.ID), s.start("two")
	return s
}

func (s *site) start(node cluster.NodeID) *sanpools.Pool {
	p, _ := s.startWith(node, s.Backend)
	return p
}

func (s *site) startWith(node cluster.NodeID, c loop.Cluster) (p *sanpools.Pool, stop func()) {
	pools, stop := s.Start(node, c)
	p, _ = pools.Pool("array")
	s.eventually("the pool is usable", func() error { _, err := p.List(s.t.Context()); return err })
	return p, stop
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) eventually(what string, check func() error) {
	s.t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(100 * time.Millisecond) {
		if err := check(); err == nil {
			return
		} else if time.Now().After(deadline) {
			s.t.Fatalf("%s: %v", what, err)
		}
	}
}

func (s *site) produce(p *sanpools.Pool, name string, content []byte, size int64) error {
	return p.Produce(s.t.Context(), name, allowed, func(path string, create func(int64) error) error {
		if err := create(size); err != nil {
			return err
		}
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err == nil {
			_, err = f.Write(content)
			err = errors.Join(err, f.Sync(), f.Close())
		}
		return err
	})
}

func (s *site) read(p *sanpools.Pool, name string) []byte {
	s.t.Helper()
	layers, release, err := p.Open(s.t.Context(), name, virt.BlockUse{})
	s.must(err)
	defer release()
	file := filepath.Join(s.t.TempDir(), "raw")
	s.must(disk.Convert(s.t.Context(), layers[0], disk.Format(layers.Format(0)), file, disk.Raw))
	content, err := os.ReadFile(file)
	s.must(err)
	return content
}

// Both nodes create volumes at once. LVM's own lock is not enough for that on two hosts, so the log must
// show that each had the lock alone. No volume has another's data.
func TestProduce_TwoNodesTakeTurns(t *testing.T) {
	s := newSite(t)
	var wg sync.WaitGroup
	for i := range 6 {
		wg.Go(func() {
			if err := s.produce([]*sanpools.Pool{s.one, s.two}[i%2], fmt.Sprint("v", i), bytes.Repeat([]byte{byte(i + 1)}, mib), mib); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	for i := range 6 {
		if !bytes.Equal(s.read(s.one, fmt.Sprint("v", i)), bytes.Repeat([]byte{byte(i + 1)}, mib)) {
			t.Errorf("volume %d has other data", i)
		}
	}
	if err := s.produce(s.two, "v0", nil, mib); !errors.Is(err, fs.ErrExist) {
		t.Errorf("a second volume of one name: %v", err)
	}
	if err := s.produce(s.two, "large", nil, 1<<30); cluster.CodeOf(err) != cluster.NoRoom {
		t.Errorf("a volume that does not fit: %v", err)
	}
	if all, err := s.two.List(t.Context()); err != nil || len(all) != 6 {
		t.Errorf("the pool has %v, %v", all, err)
	}
}

// The LUN is full of old data. Neither a new volume nor an added part shows any.
func TestGrow_ShowsNoOldData(t *testing.T) {
	s := newSite(t)
	s.fillWithOldData()
	s.must(s.produce(s.one, "v", []byte("new"), mib))
	s.must(s.two.Grow(t.Context(), "v", allowed, func(string, int64) (int64, error) { return 9 * mib, nil }))
	if got := s.read(s.one, "v"); len(got) != 9*mib || string(bytes.TrimRight(got, "\x00")) != "new" {
		t.Errorf("the volume has %d bytes, and old data at %d", len(got), bytes.Index(got, []byte("old!")))
	}
}

// While a process of one node has a volume open, the other can neither open, extend nor remove it.
func TestOpen_KeepsAVolumeFromTheOtherNode(t *testing.T) {
	s := newSite(t)
	s.must(s.produce(s.one, "v", nil, mib))
	_, release, err := s.one.Open(t.Context(), "v", virt.BlockUse{Write: true})
	s.must(err)
	guest, err := os.Open(s.one.Path("v"))
	s.must(err)
	release()
	for what, try := range map[string]func(context.Context) error{
		"read":      func(ctx context.Context) error { _, _, err := s.two.Open(ctx, "v", virt.BlockUse{}); return err },
		"read here": func(ctx context.Context) error { _, _, err := s.one.Open(ctx, "v", virt.BlockUse{}); return err },
		"remove":    func(ctx context.Context) error { return s.two.Remove(ctx, "v", allowed) },
		"grow":      func(ctx context.Context) error { return s.two.Grow(ctx, "v", allowed, nil) },
	} {
		ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
		if err := try(ctx); cluster.CodeOf(err) != cluster.Unavailable {
			t.Errorf("%s: %v", what, err)
		}
		cancel()
	}
	s.must(guest.Close())
	s.must(s.two.Remove(t.Context(), "v", allowed))
	if _, _, err := s.one.Open(t.Context(), "v", virt.BlockUse{}); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the removed volume opens with %v", err)
	}
}

// A daemon has died with the lock, and its LVM command still runs. The next daemon waits for that.
func TestSweep_ReleasesTheLockOfADeadDaemon(t *testing.T) {
	s := newSite(t)
	var command san.Guard
	s.eventually("the guard is free", func() (err error) { command, err = san.OpenGuard(s.one.ScratchDir() + "/lvm.lock"); return err })
	s.Must(&cluster.HoldSAN{Hold: cluster.SANHold{Pool: "array", Name: cluster.SANMetadata, Node: s.Node.ID, Mode: cluster.SANAlone}})
	time.Sleep(3 * time.Second)
	if _, held := s.Local().SANHold("array", cluster.SANMetadata, s.Node.ID); !held {
		t.Fatal("the lock was released under a running command")
	}
	command.Close()
	s.must(s.produce(s.two, "v", nil, mib))
}

type noGuests struct{ cephfence.Driver }

func (noGuests) Domains(context.Context) ([]virt.Domain, error) { return nil, nil }

// A node is lost while it writes to a volume. The other gets the volume only once the lost one's key is
// gone. That one stays fenced until it has closed the volume, and then registers another key.
func TestFence_TakesAVolumeFromALostNode(t *testing.T) {
	s := newSite(t)
	lost := s.Node.ID
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	runFences := func(node cluster.NodeID, p *sanpools.Pool) {
		wg.Go(func() {
			cephfence.RunSAN(ctx, cephfence.SANConfig{Config: cephfence.Config{Cluster: s.Backend, Log: slog.New(slog.DiscardHandler)}, Node: node,
				Driver: noGuests{}, Pool: func(string) (cephfence.SAN, bool) { return p, true }, Answers: func(cluster.NodeID) bool { return false }})
		})
	}
	s.must(s.produce(s.one, "v", nil, mib))
	_, release, err := s.one.Open(ctx, "v", virt.BlockUse{Write: true})
	s.must(err)
	old := s.Keys()[lost]
	s.Must(&cluster.BeginTerm{Term: "t", Leader: "two"})
	s.Must(&cluster.LoseNode{Node: lost, Term: "t"})
	runFences("two", s.two)
	_, _, err = s.two.Open(ctx, "v", virt.BlockUse{Write: true})
	if s.must(err); old == "" || s.Keys()[lost] != "" {
		t.Fatalf("the keys are %v, and the lost node had %q", s.Keys(), old)
	}
	runFences(lost, s.one)
	s.eventually("the fence says what it waits for", func() error {
		if c, _ := s.Local().CephClient("san:array", lost); !strings.Contains(c.Problem, "v is still open") {
			return fmt.Errorf("the client is %+v", c)
		}
		return nil
	})
	release()
	s.eventually("it has another key", func() error {
		if key := s.Keys()[lost]; key == "" || key == old {
			return fmt.Errorf("its key is %q", key)
		}
		return nil
	})
}
