package volumes

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/cephtest"
	"github.com/kilonova/kilonova/node/cephpools"
)

// The images are in a namespace and their data is in an erasure-coded pool. The user has rights
// only in that namespace.
func TestRBD_NamespaceAndDataPool(t *testing.T) {
	r := &cephRig{ceph: cephtest.Local(t, 3), host: newVolumeHost(t), namespace: "ns", dataPool: "ec"}
	r.host.stop()
	s := subject{T: t}
	s.must(errors.Join(r.ceph.CreateRBDPool(t.Context(), testPool), r.ceph.CreateErasurePool(t.Context(), r.dataPool)))
	r.testTrial(s)
	r.register(t, "ceph", "kilonova", r.key)
	for name, test := range map[string]func(subject, *rbdBackend){
		"data is in the data pool": r.testDataPool,
		"image is imported once":   r.testImport,
		"checkpoints":              testCheckpoints,
		"sweep":                    r.testSweep,
	} {
		t.Run(name, func(t *testing.T) { b := r.open(t); test(subject{t, b}, b) })
	}
	t.Run("full data pool", func(t *testing.T) { r.testFull(t, r.dataPool) })
	t.Run("full pool", func(t *testing.T) { r.testFull(t, testPool) })
}

// An operator sets Ceph up step by step. Each trial names what is missing next, and the commands that
// it suggests are enough.
func (r *cephRig) testTrial(s subject) {
	var err error
	r.key, err = r.ceph.AddUser(s.Context(), "kilonova", cephtest.MonitorCaps, "profile rbd pool=vols namespace=ns")
	s.must(err)
	client, err := cephpools.Open(s.TempDir(), &cluster.CephPool{Monitors: []string{r.ceph.Monitor()}, Pool: testPool,
		Namespace: r.namespace, DataPool: r.dataPool, User: "kilonova", Key: r.key}, 0)
	s.must(err)
	for _, command := range []string{
		"rbd namespace create vols/ns",
		"ceph auth caps client.kilonova mon '" + cephtest.MonitorCaps + "' osd 'profile rbd pool=vols namespace=ns, profile rbd pool=ec namespace=ns'",
		"ceph osd pool set ec allow_ec_overwrites true",
		"rbd pool init ec",
	} {
		if _, err := client.Verify(s.Context()); err == nil || !strings.Contains(err.Error(), command) {
			s.Errorf("the trial does not suggest %q: %v", command, err)
		}
		_, err := r.ceph.Run(s.Context(), "sh", "-c", command)
		s.must(err)
	}
	_, err = client.Verify(s.Context())
	s.must(err)
	if images, err := client.List(s.Context()); len(images) > 0 || err != nil {
		s.Errorf("the trials left %v, %v", images, err)
	}
	_, err = client.Address(s.Context()) // which fencing needs
	s.must(err)
}

// A volume and its clone both have their data in the data pool, and nothing is outside the namespace.
func (r *cephRig) testDataPool(s subject, b *rbdBackend) {
	v, clone := s.create("v", "data"), Ref{Name: "clone"}
	from, release, err := readIdle(s.Context(), b, v)
	s.must(err)
	s.must(b.Create(s.Context(), clone, from, mib))
	release()
	s.want(clone, "data", mib)
	if info, err := b.client.RBD(s.Context(), "info", imageOf(clone)); !strings.Contains(string(info), "data_pool: ec") ||
		!strings.Contains(string(info), "parent: vols/ns/"+imageOf(v)) {
		s.Errorf("the clone is %s, %v", info, err)
	}
	if outside, err := r.ceph.Run(s.Context(), "rbd", "list", testPool); outside != "" || err != nil {
		s.Errorf("the default namespace has %q, %v", outside, err)
	}
}

// A pool reaches its quota. It stays usable, and everything in it can be deleted: a snapshot, a root
// disk that is the clone of a base, a volume with a checkpoint and a snapshot, and then the base.
func (r *cephRig) testFull(t *testing.T, pool string) {
	b := r.open(t)
	s := subject{t, b}
	v, file := s.create("v", "data"), s.image("system")
	s.must(b.Checkpoint(t.Context(), v, "s", "one"))
	for _, name := range []string{"first", "kept"} {
		_, err := snapshotIdle(t.Context(), b, v, SnapshotRef{Name: name})
		s.must(err)
	}
	s.must(b.CreateFromImage(t.Context(), Ref{Name: "root"}, cluster.BootImage{Root: cluster.Hash{3}}, func() (Source, error) { return file, nil }, mib))
	s.must(r.ceph.SetFull(t.Context(), pool, true))
	defer r.ceph.SetFull(t.Context(), pool, false) // After a failure, the cleanup must not hang.

	s.must(b.client.Check(t.Context()))
	for _, name := range []string{"first", "root", "v"} {
		s.must(b.Remove(t.Context(), name, Ownership{}))
	}
	s.must(b.sweepPool(t.Context(), r.host.Cloud.Read))
	client := b.client.ForDeleting(t.Context())
	images, err := client.List(t.Context())
	trash, trashErr := client.Trash(t.Context())
	if err = errors.Join(err, trashErr); len(images) != 1 || len(trash) != 1 || trash[0].Name != imageOf(v) || err != nil {
		t.Errorf("the pool has %v and the trash %+v, want only the kept snapshot and its parent: %v", images, trash, err)
	}
	s.must(r.ceph.SetFull(t.Context(), pool, false))
	s.wantSnapshot("kept", "raw", "data")
}

// An operator moves the image of a volume to the trash by mistake. Neither the sweep nor the deletion
// of its last clone removes it.
func (r *cephRig) testTrashedByMistake(s subject, b *rbdBackend) {
	id, node := rest.NewUUID(), r.host.Node.Clone()
	node.Host.Traits = append(node.Host.Traits, b.pool.Record.Backend().Trait())
	for _, op := range []cluster.Op{
		&cluster.UpdateNode{Node: *node},
		&cluster.PutVolumeType{Type: cluster.VolumeType{ID: rest.NewUUID(), Name: "ceph", Specs: map[string]string{cluster.SpecBackend: "ceph"}}},
		&cluster.CreateVolume{Volume: cluster.Volume{ID: cluster.VolumeID(id), Project: r.host.Projs["admin"], User: r.host.Users["admin"],
			SizeGiB: 1, Type: "ceph"}},
	} {
		_, err := r.host.Cloud.Propose(s.Context(), cluster.Command{Time: cluster.At(time.Now()), Op: op})
		s.must(err)
	}
	v := s.create(id, "data")
	_, err := snapshotIdle(s.Context(), b, v, SnapshotRef{Name: "n"})
	s.must(err)
	info, err := b.client.Info(s.Context(), imageOf(v))
	s.must(err)
	_, err = b.client.RBD(s.Context(), "trash", "move", imageOf(v))
	s.must(errors.Join(err, b.Remove(s.Context(), "n", Ownership{}), b.sweepPool(s.Context(), r.host.Cloud.Read)))
	if warning := b.pool.Warning(); !strings.HasSuffix(warning, "rbd trash restore "+info.ID) {
		s.Errorf("the node's warning is %q", warning)
	}
	_, err = b.client.RBD(s.Context(), "trash", "restore", info.ID)
	s.must(err)
	s.want(v, "data", mib)
}
