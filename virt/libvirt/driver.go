package libvirt

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/libvirt/sysfs"
	"github.com/kilonova/kilonova/virt/writerecord"
)

// errForeign says that a domain exists under the instance's ID but does not carry this cluster's stamp. The
// driver does not touch it.
var errForeign = errors.New("domain does not belong to this cluster")

// Defaults and limits of Config.
const (
	defaultSocket      = "/var/run/libvirt/libvirt-sock"
	defaultURI         = "qemu:///system"
	defaultCallTimeout = 60 * time.Second   // a call whose context has no nearer deadline
	slowTimeout        = 7 * 24 * time.Hour // and a call that copies a disk or a memory
	eventBuffer        = 256                // hints beyond it are dropped; the reconciler's timer finds them
)

// VirtType says which accelerator guests run with.
type VirtType string

// The accelerators. Auto is KVM once a probe shows that it works, and QEMU is emulation.
const (
	Auto VirtType = "auto"
	KVM  VirtType = "kvm"
	QEMU VirtType = "qemu"
)

// Disks makes the disks of guests.
type Disks interface {
	// CreateOverlay makes a qcow2 file at path on top of a base image, in one step: path is complete or absent.
	CreateOverlay(ctx context.Context, path, base, baseFormat string, sizeBytes int64) error
	// CreateEmpty makes an empty qcow2 file at path, in one step.
	CreateEmpty(ctx context.Context, path string, sizeBytes int64) error
	// CreateFormatted makes a raw file at path, in one step, formatted as swap space or as a file system.
	CreateFormatted(ctx context.Context, path, use string, sizeBytes int64) error
}

// Config says how a Driver finds libvirt and where it keeps its files.
type Config struct {
	Socket      string        // libvirtd's UNIX socket; "": defaultSocket
	URI         string        // "": defaultURI; test:///default for libvirt's own mock
	DataDir     string        // absolute; guests live below DataDir/instances
	ClusterID   string        // domains with another cluster's stamp are foreign
	VirtType    VirtType      // "": Auto
	CPUMode     string        // libvirt's cpu mode; "": host-model for KVM, maximum for QEMU
	CPUModel    string        // with CPUMode "custom": the model's name
	CallTimeout time.Duration // longest wait for one libvirt call; 0: one minute
	Disks       Disks         // makes the guests' disks; nil: package disk does
	Log         *slog.Logger  // nil: slog.Default()

	Blocks virt.BlockDevices // nil: disks cannot be block devices

	// AssumeMirrorFix allows copying the disks of running guests whatever their QEMU's version, for
	// builds that have the fix for lost writes backported.
	AssumeMirrorFix bool
}

// Driver runs guests through one libvirtd. Use New to create one.
type Driver struct {
	cfg           Config
	log           *slog.Logger
	store         store
	rpc           *link
	prober        *Prober
	caps          hostCaps
	crash         crashes
	views         views
	forceRequests sync.Map      // *forceRequest by cluster.InstanceID: of the migrations from here that this driver began
	freezes       instanceLocks // held while a guest's file systems are frozen, or may be
	backups       backupState
	pauses        briefPauses
	clocks        guestClocks
	hardware      hostHardware

	events chan virt.Event
	background
	domainLocks
	testSettings
}

// testSettings are set only by tests.
type testSettings struct {
	chroot     string // prefix of the paths of sockets that libvirtd names
	followsAll bool   // emulated guests migrate as KVM's do
}

// domainLocks order the changes of one domain.
type domainLocks struct {
	nicLocks   instanceLocks // of changes of cards, and of starts: what was decided last is done last
	mirrorEnds instanceLocks // held while mirrors are ended, or must not be
	saveMarks  sync.Mutex    // see markSave
	xenStarts  sync.Map      // has the rpc.UUID of each Xen domain that this driver is starting
}

// background is the work of a Driver that Close ends.
type background struct {
	lifetime context.Context
	cancel   context.CancelFunc
	profiles sync.Map // *dataProfile by mirroredDisk, during a first copy
	plugged  sync.Map // the result of contentOf by mirroredDisk; see notePlugged
	wg       sync.WaitGroup
	once     sync.Once
	records  *writerecord.Store
	jobs     jobEvents

	agentCalls chan struct{}             // holds a token for each call of Exec that waits for an agent
	usageCalls atomic.Int32              // that libvirtd has not answered
	usageRead  atomic.Pointer[time.Time] // when the latest one was answered
}

var _ virt.Driver = (*Driver)(nil)

// New returns a driver. It succeeds even if libvirtd is not running, in which case calls fail with
// virt.ErrUnavailable until it is. It fails if the data directory is unusable or the configuration
// is invalid.
func New(cfg Config) (*Driver, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	s := store{root: filepath.Join(cfg.DataDir, instancesDir)}
	if err := s.prepare(); err != nil {
		return nil, fmt.Errorf("prepare %s: %w", s.root, err)
	}
	if !cfg.mock() && !cfg.xen() {
		if err := raiseAIOLimit(aioLimitFile); err != nil {
			cfg.Log.Warn("failed to raise a limit of the kernel, continuing with the present one", "err", err)
		}
	}
	ctx, cancel := context.WithCancel(context.Background())
	d := &Driver{
		cfg:    cfg,
		log:    cfg.Log,
		store:  s,
		rpc:    newLink(cfg.Socket, cfg.URI, cfg.CallTimeout, cfg.Log),
		prober: NewProber(),
		events: make(chan virt.Event, eventBuffer),
		clocks: make(guestClocks, eventBuffer),
	}
	d.lifetime, d.cancel = ctx, cancel
	d.records = writerecord.NewStore(filepath.Join(cfg.DataDir, recordsDir), func() string { return d.seen(migrationDir) }, cfg.Log)
	d.hardware.Host = sysfs.Host{Root: "/", VGPUDir: filepath.Join(cfg.DataDir, "vgpus")}
	d.agentCalls = make(chan struct{}, maxAgentCalls)
	d.wg.Go(func() { d.watch(ctx) })
	d.wg.Go(func() { d.housekeep(ctx) })
	d.wg.Go(func() { d.thawForgotten(ctx) })
	d.wg.Go(func() { d.setClocks(ctx) })
	d.cleanUpEarlierBackups()
	return d, nil
}

func (c Config) withDefaults() (Config, error) {
	if c.Socket == "" {
		c.Socket = defaultSocket
	}
	if c.URI == "" {
		c.URI = defaultURI
	}
	if c.VirtType == "" {
		c.VirtType = Auto
	}
	if c.CallTimeout == 0 {
		c.CallTimeout = defaultCallTimeout
	}
	if c.Log == nil {
		c.Log = slog.Default()
	}
	if u, err := url.Parse(c.URI); err != nil || u.Scheme == "" || u.Host != "" {
		return c, fmt.Errorf("libvirt URI %q: want a local one such as %s", c.URI, defaultURI)
	}
	if !filepath.IsAbs(c.DataDir) {
		return c, fmt.Errorf("data directory %q: want an absolute path", c.DataDir)
	}
	switch c.VirtType {
	case Auto, KVM, QEMU:
	default:
		return c, fmt.Errorf("virt type %q: want auto, kvm or qemu", c.VirtType)
	}
	if (c.CPUMode == "custom") != (c.CPUModel != "") {
		return c, fmt.Errorf("cpu mode %q with model %q: mode custom requires a model, and other modes do not allow one", c.CPUMode, c.CPUModel)
	}
	if c.Disks == nil {
		c.Disks = realDisks{}
	}
	return c, nil
}

// mock tells whether libvirt's own test driver stands in for a hypervisor.
func (c Config) mock() bool { return strings.HasPrefix(c.URI, "test:") }

// Events delivers hints that a domain changed, or, with an empty ID, that libvirtd was lost or came back.
func (d *Driver) Events() <-chan virt.Event { return d.events }

// Close ends the connections and waits for the driver's goroutines. Domains keep running.
func (d *Driver) Close() error {
	d.once.Do(func() {
		d.closeBackups()
		d.cancel()
		d.rpc.close()
		d.wg.Wait()
		d.records.Close()
		close(d.events)
	})
	return nil
}

// emit passes a hint on, or drops it when nobody has taken the earlier ones.
func (d *Driver) emit(e virt.Event) {
	select {
	case d.events <- e:
	default:
	}
}

// passable says whether other users may pass through every directory above path, as QEMU's user must. It
// returns the first that bars the way, or "".
func passable(path string) string {
	for p := filepath.Clean(path); p != "/"; p = filepath.Dir(p) {
		if info, err := os.Stat(p); err == nil && info.Mode().Perm()&0o001 == 0 {
			return p
		}
	}
	return ""
}
