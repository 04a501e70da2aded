package volumes

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/cephtest"
	"github.com/kilonova/kilonova/internal/rbd"
	"github.com/kilonova/kilonova/node/cephpools"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
	"github.com/kilonova/kilonova/virt/nbd"
)

// cephRig is a real Ceph with one pool, and the state of a cluster that has registered it.
type cephRig struct {
	ceph *cephtest.Cluster
	host *volumeHost
	key  string

	namespace, dataPool string // of the pools that it registers
}

const testPool = "vols"

func (r *cephRig) register(t *testing.T, name, user, key string) {
	t.Helper()
	op := &cluster.PutCephPool{Pool: cluster.CephPool{
		ID: rest.NewUUID(), Name: name, Monitors: []string{r.ceph.Monitor()}, Pool: testPool, User: user, Key: key,
		Namespace: r.namespace, DataPool: r.dataPool,
	}}
	if _, err := r.host.Cloud.Propose(t.Context(), cluster.Command{Time: cluster.At(time.Now()), Op: op}); err != nil {
		t.Fatal(err)
	}
}

// node returns the backends of a new node, once it has checked the pool.
func (r *cephRig) node(t *testing.T, pool string, timeout time.Duration) Backends {
	t.Helper()
	log := slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	monitor := cephpools.New(cephpools.Config{Dir: filepath.Join(t.TempDir(), "a:b"), Cluster: r.host.Cloud, Log: log, Timeout: timeout})
	var wg sync.WaitGroup
	wg.Go(func() { monitor.Run(t.Context()) })
	t.Cleanup(wg.Wait)
	all := directories(t, "").WithPools(monitor, log)
	subject{T: t}.must(cephtest.Await(t.Context(), func() error {
		if _, err := all.named(pool); errors.Is(err, cephpools.ErrNotChecked) {
			return err
		}
		return nil
	}))
	return all
}

// open returns the backend of a new node. The pool is emptied when the test ends, which also shows
// that nothing stays in the trash once all clones are gone.
func (r *cephRig) open(t *testing.T) *rbdBackend {
	t.Helper()
	b, err := r.node(t, "ceph", 0).pools.backend("ceph")
	subject{T: t}.must(err)
	t.Cleanup(func() {
		ctx := context.Background()
		images, err := b.client.List(ctx)
		for _, image := range images {
			if _, temporary := temporarySince(image); temporary {
				t.Errorf("the temporary image %s was left", image)
			}
			err = errors.Join(err, b.client.Remove(ctx, image))
		}
		if trash, trashErr := b.client.Trash(ctx); len(trash) > 0 || errors.Join(err, trashErr) != nil {
			t.Errorf("the trash holds %+v: %v", trash, errors.Join(err, trashErr))
		}
	})
	return b
}

// All tests of the RBD backend share one Ceph, because it takes a while to start.
func TestRBD(t *testing.T) {
	r := &cephRig{ceph: cephtest.Local(t, 1), host: newVolumeHost(t)}
	r.host.stop()
	err := r.ceph.CreateRBDPool(t.Context(), testPool)
	if err == nil {
		r.key, err = r.ceph.AddRBDUser(t.Context(), "kilonova", testPool)
	}
	subject{T: t}.must(err)
	r.register(t, "ceph", "kilonova", r.key)
	t.Run("full pool", func(t *testing.T) { r.testFull(t, testPool) }) // first, while the pool has no trash
	t.Run("conformance", func(t *testing.T) { testBackend(t, func(t *testing.T) Backend { return r.open(t) }) })
	for name, test := range map[string]func(subject, *rbdBackend){
		"image is imported once": r.testImport,
		"retype keeps data":      testRetypes,
		"long chain is cut":      testLongChain,
		"mixed group":            testMixedGroup,
		"checkpoints":            testCheckpoints,
		"sweep":                  r.testSweep,
		"volume in the trash":    r.testTrashedByMistake,
		"wrong rights":           r.testRights,
	} {
		t.Run(name, func(t *testing.T) { b := r.open(t); test(subject{t, b}, b) })
	}
	for name, secret := range map[string][]byte{"every pair": nil, "every encrypted pair": []byte("passphrase")} {
		t.Run(name, func(t *testing.T) {
			pools := filePools(t)
			pools["ceph"] = r.open(t)
			testPairs(t, pools, secret)
		})
	}
	t.Run("Ceph hangs", r.testHang)
}

// write runs commands of qemu-io on a volume, as a guest would.
func (s subject) write(b *rbdBackend, v Ref, commands ...string) {
	s.Helper()
	args := []string{"-f", "raw", "-d", "unmap", b.client.URI(imageOf(v))}
	if v.Secret != nil {
		args = []string{"--object", "secret,id=sec0,data=" + string(v.Secret), "--image-opts",
			"driver=luks,key-secret=sec0," + disk.FileOptions(b.client.URI(imageOf(v)))}
	}
	for _, c := range commands {
		args = append(args, "-c", c)
	}
	if out, err := exec.Command("qemu-io", args...).CombinedOutput(); err != nil {
		s.Fatalf("qemu-io: %v: %s", err, out)
	}
}

// plain returns what a guest sees of a source.
func (s subject) plain(from Source, secret []byte) []byte {
	s.Helper()
	d, err := nbd.Open(s.Context(), nbd.Source{Path: from.Location, Format: from.Format, Secret: secret})
	s.must(err)
	defer d.Close()
	data := make([]byte, d.Size)
	for _, e := range d.Data {
		_, err := d.ReadAt(data[e.Offset:e.Offset+e.Length], e.Offset)
		s.must(err)
	}
	return data
}

// Two nodes need one image at the same time. It is stored once, and later volumes do not fetch it.
// Its base goes when the image and the last clone are gone.
func (r *cephRig) testImport(s subject, b *rbdBackend) {
	img, file := cluster.BootImage{Root: cluster.Hash{1}, Format: "raw"}, s.image("system")
	var wg sync.WaitGroup
	for i, node := range []*rbdBackend{b, r.open(s.T)} {
		wg.Go(func() {
			if err := node.CreateFromImage(s.Context(), Ref{Name: fmt.Sprint(i)}, img, func() (Source, error) { return file, nil }, mib); err != nil {
				s.Error(err)
			}
		})
	}
	wg.Wait()
	noFetch := func() (Source, error) { return Source{}, errors.New("the image was fetched again") }
	s.must(b.CreateFromImage(s.Context(), Ref{Name: "2"}, img, noFetch, 2*mib))
	if err := b.CreateFromImage(s.Context(), Ref{Name: "small"}, img, noFetch, mib/2); cluster.CodeOf(err) != cluster.Invalid {
		s.Errorf("a volume that is smaller than the image: %v", err)
	}
	if children, err := b.client.RBD(s.Context(), "children", b.baseOf(img)+contentSnapshot); len(strings.Fields(string(children))) != 3 {
		s.Errorf("the base has the clones %s, %v", children, err)
	}
	s.must(b.sweepPool(s.Context(), r.host.Cloud.Read)) // The state does not have the image.
	s.want(Ref{Name: "1"}, "system", mib)
	s.want(Ref{Name: "2"}, "system", 2*mib)
	for _, name := range []string{"0", "1", "2"} {
		s.must(b.Remove(s.Context(), name, Ownership{}))
	}
	if images, err := b.client.List(s.Context()); len(images) > 0 || err != nil {
		s.Errorf("the pool still has %v, %v", images, err)
	}
}

// A volume moves between the backends, is encrypted and decrypted, and is extended on the way.
func testRetypes(s subject, b *rbdBackend) {
	local, secret := directories(s.T, "").builtIn[cluster.BackendLocal], []byte("passphrase")
	var at Backend = local
	v, size := Ref{Name: "v0"}, int64(mib)
	s.must(local.Create(s.Context(), v, s.image("data"), size))
	for i, step := range []struct {
		to     Backend
		secret []byte
	}{{b, nil}, {b, secret}, {local, secret}, {b, secret}, {b, nil}, {local, secret}, {b, secret}, {local, nil}} {
		from, release, err := readIdle(s.Context(), at, v)
		s.must(err)
		next := Ref{Name: fmt.Sprint("v", i+1), Secret: step.secret}
		s.must(Copy(s.Context(), step.to, next, withSecret(from, v.Secret), size))
		release()
		at, v, size = step.to, next, size+mib
		s.must(at.Grow(s.Context(), v, size))
		d, err := at.Disk(v)
		s.must(err)
		got := s.plain(Source{Location: d.Path, Format: d.Format}, v.Secret)
		if int64(len(got)) != size || strings.TrimRight(string(got[:mib]), "\x00") != "data" {
			s.Fatalf("after step %d the volume has %d bytes and begins with %q", i, len(got), got[:8])
		}
	}
}

// Each volume is a clone of the previous one, until one becomes a full copy.
func testLongChain(s subject, b *rbdBackend) {
	v := s.create("v0", "data")
	for i := 1; i <= maxDepth+1; i++ {
		from, release, err := readIdle(s.Context(), b, v)
		s.must(err)
		v = Ref{Name: fmt.Sprint("v", i)}
		s.must(b.Create(s.Context(), v, from, mib))
		release()
		if info, err := b.client.Info(s.Context(), imageOf(v)); err != nil || (info.Parent.ID != "") != (i <= maxDepth) {
			s.Errorf("volume %d is %+v, %v", i, info, err)
		}
	}
	s.want(v, "data", mib)
}

// A guest has a local volume and one in Ceph. The RBD snapshot is of the hypervisor's moment, and a
// repetition after a lost report changes nothing.
func testMixedGroup(s subject, b *rbdBackend) {
	local := subject{s.T, directories(s.T, "").builtIn[cluster.BackendLocal]}
	v := s.create("b", "")
	group := []member{{local.b, local.create("a", "moment"), SnapshotRef{Name: "n-a"}}, {b, v, SnapshotRef{Name: "n-b"}}}
	guest := hypervisor{text: "moment", around: func(take func() error) error {
		s.write(b, v, "write -P 0x41 0 1")
		defer s.write(b, v, "write -P 0x42 0 2")
		return take()
	}}
	for range 2 {
		format, err := snapshotAll(s.Context(), guest, group...)
		s.must(err)
		local.wantSnapshot("n-a", format, "moment")
		s.wantSnapshot("n-b", format, "A")
	}
}

// A clone is written and discarded between two checkpoints. The changes cover every byte that
// differs, and little more.
func testCheckpoints(s subject, b *rbdBackend) {
	const size = 24 * mib
	path, data := filepath.Join(s.TempDir(), "image"), make([]byte, size)
	rand.Read(data)
	s.must(os.WriteFile(path, data, 0o600))
	fetch := func() (Source, error) { return Source{Location: path, Format: "raw"}, nil }
	clone, encrypted := Ref{Name: "clone"}, Ref{Name: "encrypted", Secret: []byte("passphrase")}
	s.must(b.CreateFromImage(s.Context(), clone, cluster.BootImage{Root: cluster.Hash{2}}, fetch, 2*size))
	s.must(b.Create(s.Context(), encrypted, Source{Location: path, Format: "raw"}, size))
	for _, v := range []Ref{clone, encrypted} {
		s.write(b, v, "write -P 1 16M 8M")
		s.must(b.Checkpoint(s.Context(), v, "s", "one"))
		s.must(b.Checkpoint(s.Context(), v, "s.at", "other"))
		s.write(b, v, "write -P 7 1M 64K", "discard 8M 4M", "discard 14M 2M", "write -z -u 17M 1M", "discard 23M 1M")
		s.must(b.Checkpoint(s.Context(), v, "s", "two"))
		one, err := b.ReadCheckpoint(s.Context(), v, "s", "one", "gone")
		s.must(err)
		two, err := b.ReadCheckpoint(s.Context(), v, "s", "two", "one")
		s.must(err)
		patched, want, read := s.plain(one.Source, v.Secret), s.plain(two.Source, v.Secret), int64(0)
		for _, e := range two.Changed {
			read += int64(copy(patched[e.Offset:e.Offset+e.Length], want[e.Offset:]))
		}
		if one.ChangesKnown || !two.ChangesKnown || !slices.Equal(patched, want) || read > 13*mib || want[mib] != 7 {
			s.Errorf("%s: the changes %+v do not lead from one checkpoint to the next", v.Name, two.Changed)
		}
		if wantData := []virt.Extent{{Length: size}}; v.Secret == nil && (!one.DataKnown || !slices.Equal(one.Data, wantData)) {
			s.Errorf("%s: the data is in %+v, want %+v", v.Name, one.Data, wantData)
		}
		s.must(b.PruneCheckpoints(s.Context(), v, "s", func(name string) bool { return name == "two" }))
		if left, err := b.client.Snapshots(s.Context(), imageOf(v)); len(left) != 2 || !strings.HasSuffix(left[1], "two") {
			s.Errorf("%s has the snapshots %v, %v", v.Name, left, err)
		}
	}
	for i := range maxOtherCheckpoints - 1 {
		s.must(b.Checkpoint(s.Context(), clone, fmt.Sprint("abandoned-", i), "x"))
	}
	s.must(b.PruneCheckpoints(s.Context(), clone, "new", func(string) bool { return true }))
	if left, err := b.client.Snapshots(s.Context(), imageOf(clone)); len(left) != maxOtherCheckpoints || !strings.HasSuffix(left[0], "two") {
		s.Errorf("the checkpoints of other series pile up: %v, %v", left, err)
	}
}

// A daemon was killed while it read one volume and created another. The sweep removes what it left,
// and neither recent work nor an image of another program.
func (r *cephRig) testSweep(s subject, b *rbdBackend) {
	v := s.create("v", "data")
	_, _, err := readIdle(s.Context(), b, v)
	s.must(err)
	b.pools.active.Clear()
	_, release, err := readIdle(s.Context(), b, v)
	s.must(err)
	defer release()
	recent := imagePrefix + "x." + temporaryName()
	for _, image := range []string{imagePrefix + "w.tmp-1000-abc", recent, "foreign.tmp-1000-abc"} {
		s.must(b.client.Create(s.Context(), image, mib))
	}
	s.must(errors.Join(b.sweepNode(s.Context()), b.sweepPool(s.Context(), r.host.Cloud.Read)))
	images, err := b.client.List(s.Context())
	if slices.Sort(images); !slices.Equal(images, []string{"foreign.tmp-1000-abc", imageOf(v), recent}) {
		s.Errorf("the pool has %v, %v", images, err)
	}
	if left, err := b.client.Snapshots(s.Context(), imageOf(v)); len(left) != 1 {
		s.Errorf("the volume has the snapshots %v, %v", left, err)
	}
	s.must(b.Remove(s.Context(), "x", Ownership{}))
}

// One user has a wrong key, and one may only read. Both errors say so, and neither shows a key.
func (r *cephRig) testRights(s subject, _ *rbdBackend) {
	key, err := r.ceph.AddUser(s.Context(), "reader", "profile rbd", "profile rbd-read-only pool="+testPool)
	s.must(err)
	r.register(s.T, "wrong", "kilonova", key)
	r.register(s.T, "reader", "reader", key)
	for _, pool := range []string{"wrong", "reader"} {
		b, err := r.node(s.T, pool, 0).named(pool)
		if err == nil {
			err = b.Create(s.Context(), Ref{Name: "v"}, Source{}, mib)
		}
		if !errors.Is(err, rbd.ErrDenied) || strings.Contains(err.Error(), key) {
			s.Errorf("pool %s: %v", pool, err)
		}
		s.Log(err)
	}
}

// The OSD freezes. A removal ends with a temporary error instead of reporting success, and the pool
// soon counts as unusable.
func (r *cephRig) testHang(t *testing.T) {
	all := r.node(t, "ceph", 4*time.Second)
	b, err := all.named("ceph")
	s := subject{t, b}
	s.must(err)
	v := s.create("v", "data")
	s.must(r.ceph.OSDs()[0].Freeze())
	if err := b.Remove(t.Context(), v.Name, Ownership{}); !temporary(err) {
		t.Errorf("removing a volume: %v", err)
	}
	s.must(cephtest.Await(t.Context(), func() error {
		if _, err := all.named("ceph"); !errors.Is(err, rbd.ErrUnavailable) {
			return fmt.Errorf("the pool counts as usable: %w", err)
		}
		return nil
	}))
	s.must(r.ceph.OSDs()[0].Restart())
	s.must(cephtest.Await(t.Context(), func() error { _, err := all.named("ceph"); return err }))
	s.want(v, "data", mib)
}

func TestChangedExtents_AddsOmittedObjectsAndSkipsTheHeader(t *testing.T) {
	exact := []rbd.Extent{{Offset: 150, Length: 50}, {Offset: 0, Length: 5}, {Offset: 8, Length: 4}}
	objects := []rbd.Extent{{Offset: 0, Length: 100}, {Offset: 100, Length: 100}, {Offset: 200, Length: 100}, {Offset: 500, Length: 100}}
	want := []virt.Extent{{Offset: 0, Length: 2}, {Offset: 140, Length: 150}, {Offset: 490, Length: 100}}
	if got := changedExtents(exact, objects, 10); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
