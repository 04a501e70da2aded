package disks

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node"
)

// A worker has its own mount namespace, with an empty tmpfs at rootDir.
const (
	rootDir    = "/tmp"
	sharedDir  = rootDir + "/nas"
	backupDir  = rootDir + "/backups"
	offSiteDir = rootDir + "/off-site"
	scratchDir = rootDir + "/scratch"

	// The checks read the shared pool and the backup target here, where no fault unplugs them.
	sharedFiles = rootDir + "/nas-device"
	backupFiles = rootDir + "/backups-device"

	hostCount = 4
)

// The descriptors that a worker inherits. The virtual clock puts a header before each write to 1 and 2.
const (
	resultFD = 3 + iota
	traceFD
)

// world is one cluster, its hosts and its users.
type world struct {
	job                   job
	began                 time.Time
	scanned               time.Time
	lastFault             time.Time            // or repair
	lostHost              *host                // after a forecast of that loss
	allAreBack            bool                 // says "node replace" of that host
	chunks                map[string]time.Time // in the backup target after the last step
	traceFile, resultFile io.Writer
	hosts                 []*host
	image                 string // the ID of the image "os"
	net                   *network
	model                 *model
	client                *adminClient
	second                atomic.Pointer[secondSite] // nil until a step creates it
	secondBegun           atomic.Bool
	changed               chan struct{} // filled when a domain has changed
	newest                atomic.Pointer[cluster.View]
	repositories          sync.Map // by their directories, the targets that have been read
	steps                 stepCounts
	watch                 atomic.Pointer[stepWatch] // nil unless the steps of an operation are counted
	surroundings

	mu      sync.Mutex // guards what follows
	script  []string
	history history
	saved   map[string]savedState // by the name of a snapshot, a backup or a template
	backups map[cluster.BackupID]seenBackup

	destroyedReplicas map[replicaID]time.Time // with the last moment at which nobody could know
	mirrors           map[mirrorID]mirror

	damagedChunk string // the last one that a fault has changed; the same fault would repair it
}

func newWorld(traceFile, resultFile io.Writer) *world {
	w := &world{
		traceFile: traceFile, resultFile: resultFile,
		net: newNetwork(), model: newModel(), changed: make(chan struct{}, 1),
		saved: map[string]savedState{}, history: newHistory(),
		backups: map[cluster.BackupID]seenBackup{}, destroyedReplicas: map[replicaID]time.Time{},
	}
	w.client = newClient(w)
	return w
}

// Work makes the run that standard input describes, and exits. It is the whole worker process.
func Work() {
	w := newWorld(os.NewFile(traceFD, "trace"), os.NewFile(resultFD, "result"))
	w.must(json.NewDecoder(os.Stdin).Decode(&w.job))
	w.must(isolate(w.job.Parent))
	w.began = time.Now()
	if w.job.Sites {
		runSites(w)
		return
	}
	w.createCluster()
	go w.runGuests()
	go w.watchGuests()
	go w.watchReplicas()
	if w.job.Script == nil {
		newGenerator(w).run()
	}
	for _, line := range w.job.Script {
		w.take(line)
	}
	w.settle()
	w.drainFullestHost()
	w.finish(nil)
}

// isolate prepares the worker's namespaces, and sets the virtual clock to the real date.
func isolate(parent string) error {
	own, _ := os.Readlink("/proc/self/ns/mnt")
	links, _ := netlink.LinkList()
	if !hasVirtualClock() || os.Getpid() != 1 || parent == "" || own == parent || own == "" || slices.ContainsFunc(links, isUp) {
		return errors.New("the worker needs the build tag faketime and its own namespaces: start it with go test")
	}
	lo, err := netlink.LinkByName("lo")
	if err == nil {
		err = unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, "")
	}
	if err != nil {
		return err
	}
	err = errors.Join(netlink.LinkSetUp(lo), unix.Mount("proc", "/proc", "proc", 0, ""),
		mountDevice(rootDir), mountRemote(sharedDir, sharedFiles), mountRemote(backupDir, backupFiles),
		mountDevice(offSiteDir), mountDevice(scratchDir), os.Mkdir(syncedDir, 0o700))
	if err != nil {
		return err
	}
	return errors.Join(startClock(), installLUKS()) // The clock has to watch the real programs.
}

func isUp(l netlink.Link) bool { return l.Attrs().Flags&net.FlagUp != 0 }

// checkMemory ends a run whose files are no longer sparse, before it exhausts the machine's memory.
func (w *world) checkMemory() error {
	const maxBytes = 1 << 30
	dirs, used := []string{sharedFiles, backupFiles, offSiteDir, scratchDir}, uint64(0)
	for _, h := range w.hosts {
		dirs = append(dirs, h.dir, h.pool.dir)
	}
	for _, dir := range dirs {
		var s unix.Statfs_t
		if unix.Statfs(dir, &s) == nil {
			used += (s.Blocks - s.Bfree) * uint64(s.Bsize)
		}
	}
	if used > maxBytes {
		return fmt.Errorf("the simulated devices hold %d MiB: something has filled the holes of a disk", used>>20)
	}
	return nil
}

// createCluster joins the hosts, and gives the cluster what every script needs.
func (w *world) createCluster() {
	for i := 1; i <= hostCount; i++ {
		h := &host{w: w, number: i, name: fmt.Sprintf("n%d", i), address: fmt.Sprintf("127.0.0.%d", i)}
		h.dir = filepath.Join(rootDir, h.name)
		w.must(mountDevice(h.dir))
		var err error
		h.pool, err = newPool(h)
		w.must(err)
		w.hosts = append(w.hosts, h)
	}
	first := w.hosts[0]
	nextIDs(first)
	clouds, err := node.Init(first.config())
	w.must(err)
	first.start()
	local := " --data-dir " + first.config().DataDir
	token := tokenPattern.FindString(w.client.insist(fmt.Sprintf("node token create --uses %d", hostCount) + local))
	for _, h := range w.hosts[1:] {
		nextIDs(h)
		w.must(node.Join(context.Background(), h.config(), first.address, token))
		h.start()
	}
	w.client.logIn(clouds)
	image := filepath.Join(scratchDir, "os.raw")
	w.must(os.WriteFile(image, []byte(strings.Repeat("boot", 1024)), 0o600))
	for _, h := range w.hosts {
		w.client.insist("pool add fast --node " + h.name + " --dir " + h.pool.dir + local)
		n, _ := w.view().NodeNamed(h.name)
		h.id = n.ID
	}
	w.client.insist("cluster settings --plain-volume-keys allow" + local)
	w.client.insist("pool add nas --shared-dir " + sharedDir + local)
	w.client.insist("backup target add vault --keep-deleted off --dir " + backupDir + local) // A deletion then leaves garbage to collect.
	w.client.insist("image create os --file " + image)
	for image := range w.view().Images() {
		w.image = string(image.ID)
	}
	w.client.insist("flavor create small --ram 512 --disk 1")
	w.client.insist("flavor create large --ram 1024 --disk 2")
	for _, f := range []struct {
		name            string
		swap, ephemeral int
	}{{"swapping", 1024, 1}, {"unswapped", 0, 1}, {"roomy", 2048, 2}} {
		const flavor = `{"flavor": {"name": %q, "vcpus": 1, "ram": 512, "disk": 2, "swap": %d, "OS-FLV-EXT-DATA:ephemeral": %d}}`
		w.must(w.client.request("POST", "/compute/v2.1/flavors", fmt.Sprintf(flavor, f.name, f.swap, f.ephemeral), nil))
	}
	time.Sleep(12 * time.Second) // The new nodes become voters.
}

// nextIDs makes a host's node ID the same in every run. Placement breaks ties by these IDs, and a
// script that names a host must find the same servers there when it is replayed.
func nextIDs(h *host) { uuid.SetRand(&lockedReader{random: rand.NewChaCha8([32]byte{byte(h.number)})}) }

type lockedReader struct {
	mu     sync.Mutex
	random io.Reader
}

func (r *lockedReader) Read(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.random.Read(p)
}

// view returns the newest state that any node has had. One that restarts begins with an older one.
func (w *world) view() *cluster.View {
	for _, h := range w.hosts {
		if view, newest := h.state.Load(), w.newest.Load(); view != nil && (newest == nil || (*view)().Index() >= newest.Index()) {
			w.newest.Store((*view)())
		}
	}
	return w.newest.Load()
}

// devices returns the directories of all devices that still exist, with or without power.
func (w *world) devices() []string {
	all := []string{sharedFiles}
	for _, h := range w.hosts {
		if !h.gone {
			all = append(all, h.dir)
		}
	}
	return all
}

func (w *world) hostWhere(is func(*host) bool) *host {
	if i := slices.IndexFunc(w.hosts, is); i >= 0 {
		return w.hosts[i]
	}
	return nil
}

func (w *world) hostOf(id cluster.NodeID) *host {
	return w.hostWhere(func(h *host) bool { return h.id == id })
}

func (w *world) hostNamed(name string) *host {
	return w.hostWhere(func(h *host) bool { return h.name == name })
}

// servers returns the users' servers that are not deleted, oldest first.
func servers(view *cluster.View) (all []*cluster.Instance) {
	for in := range view.Instances() {
		if !in.Deleted && in.Wanted != cluster.WantDeleted && in.Project != cluster.RestoreTestProject {
			all = append(all, in)
		}
	}
	slices.SortFunc(all, func(a, b *cluster.Instance) int { return int(a.Number - b.Number) })
	return all
}

func serverNamed(view *cluster.View, name string) *cluster.Instance {
	for _, in := range servers(view) {
		if in.Spec.Name == name || string(in.ID) == name {
			return in
		}
	}
	return nil
}

func serverName(view *cluster.View, id cluster.InstanceID) string {
	if in, ok := view.Instance(id); ok {
		return in.Spec.Name
	}
	return string(id)
}

func volumeNamed(view *cluster.View, name string) *cluster.Volume {
	for v := range view.Volumes() {
		if (v.Name == name && name != "" || string(v.ID) == name) && v.Project != cluster.RestoreTestProject {
			return v
		}
	}
	return nil
}

func (w *world) trace(format string, args ...any) {
	if w.job.Trace {
		fmt.Fprintf(w.traceFile, "%8.3f ## %s\n", time.Since(w.began).Seconds(), fmt.Sprintf(format, args...))
	}
}

// logTime gives the nodes' logs the same times as the trace.
func (w *world) logTime(_ []string, a slog.Attr) slog.Attr {
	if a.Key == slog.TimeKey && a.Value.Kind() == slog.KindTime {
		return slog.String("t", fmt.Sprintf("%.3f", a.Value.Time().Sub(w.began).Seconds()))
	}
	return a
}

// must ends the run if the simulation itself has failed.
func (w *world) must(errs ...error) {
	if err := errors.Join(errs...); err != nil {
		w.finish(&violation{checkCrash, fmt.Sprintf("%v\n%s", err, debug.Stack())})
	}
}

// report ends the run unless v is nil.
func (w *world) report(v *violation) {
	if v != nil {
		w.finish(v)
	}
}

// finish writes the result and exits. Nothing needs to be cleaned up, as the namespaces end with the process.
func (w *world) finish(v *violation) {
	if v != nil && w.job.Trace {
		w.traceState()
	}
	w.mu.Lock()
	r := result{Seed: w.job.Seed, Script: w.script, Commands: w.client.committedKinds(), Virtual: time.Since(w.began), Broken: v}
	r.Effects, r.Pairs = w.history.effects, w.history.pairs()
	w.model.update(func() { r.Flushes, r.Counts = w.model.flushes, maps.Clone(w.model.counts) })
	if json.NewEncoder(w.resultFile).Encode(r) != nil {
		os.Exit(1)
	}
	os.Exit(0)
}

// traceState writes the servers, the volumes and every file with records to the trace.
func (w *world) traceState() {
	if view := w.view(); view != nil {
		for _, h := range w.hosts {
			w.trace("%s is %s", h.name, h.id)
		}
		for _, in := range servers(view) {
			text, _ := json.Marshal(in)
			w.trace("server %s", text)
		}
		for v := range view.Volumes() {
			text, _ := json.Marshal(v)
			w.trace("volume %s", text)
			for c := range view.SetAsideOf(string(v.ID)) {
				text, _ := json.Marshal(c)
				w.trace("set aside %s", text)
			}
		}
	}
	for _, f := range w.model.scan(w.devices()) {
		w.trace("%s has %v", f.path, serials(f.has))
	}
}
