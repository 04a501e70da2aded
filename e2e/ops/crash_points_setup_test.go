package ops

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/crashpoint"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/node/failpoint"
)

const (
	askLimit = 2 * time.Minute // for an answer of whichever node knows one
	lateBy   = 2500 * time.Millisecond
)

// crashCluster is a cluster whose nodes can be paused at any crash point, and its guests.
type crashCluster struct {
	dir   string // of the files that say what happens where, one for each node
	armed map[string]map[string]string
	lives []*harness.Guest
	grown map[string]bool // guests that have the other one of the two flavors

	volumed   map[string]bool   // guests that boot from a volume
	second    map[string]string // the volume of each guest on which it counts as well
	writeLogs guest.WriteLogs   // of the volumes that guests count on

	replicated string // the guest that has a replica
	shared     string // the directory for shared volumes

	image, project string
	i440fxImage    string // of the guests that boot from a local disk
	flavors        [2]string

	libvirtMu sync.Mutex // It is held while a node's libvirtd is killed or started.
}

func newCrashCluster(t *testing.T) *crashCluster {
	t.Helper()
	harness.NeedHosts(t)
	return &crashCluster{dir: t.TempDir(), shared: t.TempDir(), armed: map[string]map[string]string{}, grown: map[string]bool{},
		volumed: map[string]bool{}, second: map[string]string{}}
}

// env is what a node's daemon is started with: its own file of failpoints, which says nothing yet.
func (sc *crashCluster) env(node string) []string {
	sc.armed[node] = map[string]string{}
	if err := os.WriteFile(sc.points(node), nil, 0o600); err != nil {
		panic(err) // the daemon would say so, and nobody would know why it was not there
	}
	return []string{failpoint.Variable + "=@" + sc.points(node)}
}

func (sc *crashCluster) points(node string) string { return filepath.Join(sc.dir, node+".points") }
func (sc *crashCluster) trace(node string) string  { return filepath.Join(sc.dir, node+".trace") }

// say tells a node what happens where: as it is armed, and also whatever more is.
func (sc *crashCluster) say(s *harness.Cluster, node string, more ...string) {
	s.T.Helper()
	lines := more
	for place, action := range sc.armed[node] {
		lines = append(lines, place+"="+action)
	}
	slices.Sort(lines)
	harness.SetPoints(s.T, sc.points(node), strings.Join(lines, "\n"))
}

// createResources creates what servers need, and ten guests, one with a replica. Each guest counts on an
// empty volume as well as on its disk, and three boot from another volume. Those get volumes
// while they run, and have the default machine type. The others reboot hundreds of times, so they have
// i440fx, which an emulator boots in much less time than q35 with its PCIe ports.
func (sc *crashCluster) createResources(s *harness.Cluster) {
	small := harness.BuildSmall(s.T)
	s.CreateGuestResources(small)
	sc.i440fxImage = uploadWith(s, small.DiskQcow2, "qcow2", harness.Object{"hw_machine_type": "pc"})
	s.Must(s.Do(s.Ctx, s.Nodes[0], cloud.Request{Method: http.MethodPost, Path: "/compute/v2.1/flavors", Body: map[string]any{
		"flavor": map[string]any{"name": opsAsSmall, "ram": 136, "vcpus": 1, "disk": 1},
	}}, nil, http.StatusOK))
	var found struct{ Projects []struct{ ID string } }
	s.Must(s.Get(s.Ctx, s.Nodes[0], "/identity/v3/projects?name=admin", &found))
	sc.project, sc.image = found.Projects[0].ID, s.ImageID(harness.GuestImage)
	sc.flavors = [2]string{s.Flavor(harness.SmallFlavor), s.Flavor(opsAsSmall)}
	s.Must(s.Do(s.Ctx, s.Nodes[0], cloud.Request{Method: http.MethodPut, Path: "/volume/v3/os-quota-sets/" + sc.project, Body: harness.Object{
		"quota_set": map[string]int{"volumes": -1, "gigabytes": -1, "snapshots": -1},
	}}, nil, http.StatusOK))
	boots := harness.Root("image", sc.image, true)
	boots["volume_size"] = 1
	createGuests(s, "player", castSize+1, sc.i440fxImage, blank())
	createGuests(s, volumedName, volumedSize, "", boots, blank())
	all, err := s.Servers(s.Nodes[0])
	s.Must(err)
	for _, v := range all {
		sc.lives = append(sc.lives, &harness.Guest{Cluster: s, Server: s.AwaitSettled(v.ID), Via: s.Nodes[0]})
	}
	for i, l := range sc.lives {
		if l.Status != "ACTIVE" {
			s.T.Fatalf("%s is %s: %s", l.Name, l.Status, l.Fault.Message)
		}
		sc.lives[i] = s.AwaitGuest(s.Nodes[0], l.Server)
		sc.volumed[l.ID] = strings.HasPrefix(l.Name, volumedName)
		sc.second[l.ID] = blankOf(s, l.ID)
		sc.counts(s, l.ID, sc.second[l.ID])
	}
	sc.replicateOneGuest(s)
}

// createGuests requests guests that also count on their volumes.
func createGuests(s *harness.Cluster, name string, n int, image string, disks ...harness.Disk) {
	s.T.Helper()
	one := s.PlainServer(name)
	one["imageRef"], one["block_device_mapping_v2"], one["metadata"] = image, disks, map[string]string{guest.VolumesKey: "yes", guest.SlowKey: "yes"}
	one["min_count"], one["max_count"] = n, n
	s.CreateServer(s.Nodes[0], one)
}

// askAny asks one node after the other until one knows the answer, under one key. What may have been done is asked for again.
func askAny(s *harness.Cluster, ctx context.Context, r cloud.Request) (a cloud.Answer, err error) {
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	r.Header = map[string]string{"OpenStack-API-Version": "compute 2.93, volume 3.59"}
	if r.Method != "" {
		r.Header["Idempotency-Key"] = rand.Text()
	}
	for i, mayBeDone := 0, false; ; i++ {
		a, err = s.Ask(ctx, s.Nodes[i%len(s.Nodes)], r)
		if err == nil && mayBeDone && r.Method == http.MethodDelete && a.Status == http.StatusNotFound {
			a.Status = http.StatusNoContent // An attempt whose answer was lost has deleted it.
		}
		if err == nil && !comeAgain(a) {
			return a, nil
		}
		mayBeDone = mayBeDone || err != nil || a.Status >= http.StatusInternalServerError
		select {
		case <-ctx.Done():
			return a, errors.Join(ctx.Err(), err, a.Want(http.StatusOK))
		case <-time.After(harness.PollEvery / 2):
		}
	}
}

// comeAgain tells whether an answer leaves open what was done, or is that of a cluster whose node for a guest died a moment ago.
func comeAgain(a cloud.Answer) bool {
	switch a.Status {
	case http.StatusServiceUnavailable, http.StatusGatewayTimeout, http.StatusBadGateway, http.StatusUnauthorized:
		return true
	case http.StatusConflict:
		return strings.Contains(string(a.Body), "Service is unavailable at this time")
	}
	return false
}

// getAny reads something from whichever node knows.
func getAny(s *harness.Cluster, ctx context.Context, path string, into any) error {
	a, err := askAny(s, ctx, cloud.Request{Path: path})
	if err == nil {
		err = a.Want(http.StatusOK)
	}
	if err != nil {
		return err
	}
	return a.Into(into)
}

// arm makes the nodes on the side of a trial's case stand still at its place.
func (sc *crashCluster) arm(s *harness.Cluster, p *trial) {
	s.T.Helper()
	if p.crashCase.Fault == crashpoint.None {
		return
	}
	for _, n := range s.Nodes {
		if p.crashCase.Side != crashpoint.Either && (p.crashCase.Side == crashpoint.Home) != (n.Name() == p.home) {
			continue
		}
		p.marks[n] = filepath.Join(sc.dir, n.Name()+"-"+p.ID)
		sc.armed[n.Name()][p.place()] = fmt.Sprintf("%d*wait:%s", p.crashCase.Hit, p.marks[n])
		sc.say(s, n.Name())
	}
}

// place is the name of a trial's failpoint.
func (p *trial) place() string { return p.crashCase.Point + "@" + p.scope() }

// scope is for whose sake a trial's places are come by: its guest's, or its volume's.
func (p *trial) scope() string { return cmp.Or(p.dataVolume, p.ID) }

// disarm lets nobody stand still for a trial any more, and lets go on whoever does.
func (sc *crashCluster) disarm(s *harness.Cluster, p *trial) {
	s.T.Helper()
	for n, mark := range p.marks {
		delete(sc.armed[n.Name()], p.place())
		sc.say(s, n.Name())
		if err := os.Remove(mark); err != nil && !errors.Is(err, fs.ErrNotExist) {
			s.T.Error(err)
		}
	}
	clear(p.marks)
}

// held is the node that stands still for a trial; nil: none does.
func (p *trial) held() *cloud.Node {
	for n, mark := range p.marks {
		if _, err := os.Lstat(mark); err == nil {
			return n
		}
	}
	return nil
}

// strike does the fault of a trial as soon as a node stands still for it, and lets everything go on.
func (sc *crashCluster) strike(s *harness.Cluster, p *trial) {
	s.T.Helper()
	at := p.held()
	if at == nil {
		return
	}
	s.T.Logf("%s: %s, on %s", p.Name, p.crashCase, at.Name())
	p.struck, p.struckOn, p.ended = true, at.Name(), false
	switch p.crashCase.Fault {
	case daemon:
		s.Must(at.Daemon.Kill())
		sc.disarm(s, p)
		s.Must(at.StartDaemon())
	case libvirtd:
		sc.killAndRestartLibvirt(s, at, func() { sc.disarm(s, p) })
	case crashpoint.Leader:
		leads := s.AwaitLeader()
		s.Must(leads.Daemon.Kill())
		sc.disarm(s, p) // whoever waits may have been the leader
		s.Eventually("another node leads", harness.ActiveLimit, func() error {
			now, err := s.Leader(s.Ctx)
			if err == nil && now == leads {
				err = errors.New("the dead one does")
			}
			return err
		})
		s.Must(leads.StartDaemon())
	}
}
