package node

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/lazyregexp"
	"github.com/kilonova/kilonova/internal/usertext"
	"github.com/kilonova/kilonova/node/lead"
	"github.com/kilonova/kilonova/node/simhost"
	"github.com/kilonova/kilonova/raftfsm"
)

// The ports of a node, all on its bind address.
const (
	APIPort    = cluster.APIPort
	PeerPort   = 7443
	GossipPort = 7946
)

// Defaults of the settings.
const (
	DefaultDataDir       = "/var/lib/kilonova"
	DefaultConfigFile    = "/etc/kilonova/config.yaml"
	defaultLibvirtSocket = "/var/run/libvirt/libvirt-sock"
	DefaultZone          = "nova" // Nova's default_availability_zone
)

// Networks are what users reach through a node.
type Networks struct {
	Bridges    map[string]string // provider network label -> Linux bridge
	Open       []string          // the labels among them that members may make networks on; others are the administrators'
	ImportFrom []netip.Prefix    // where images may be imported from, beside the public internet

	// FlatDefaults turns cluster.Settings.NeutronDefaults off. Only Init reads it.
	FlatDefaults bool

	// PlainTunnels creates a cluster whose tunnels are not encrypted. Only Init reads it.
	PlainTunnels bool

	// ConsoleOrigins are the sites, such as a dashboard, whose pages may open consoles. An entry may
	// hold several, separated by commas. See consoleproxy.ParseOrigin.
	ConsoleOrigins []string

	// DNSForwarders and HostResolver say who answers guests' queries for outside names. See network.DNS.
	DNSForwarders []netip.AddrPort
	HostResolver  *bool

	// PortConnections limits the tracked connections that a port opens, and those that it accepts.
	// Zero is the default, and a negative number is no limit.
	PortConnections int

	// DataAddress is this host's address on a second link to the other nodes. The zero value is none.
	DataAddress netip.Addr

	// TunnelAddress is this host's address for VXLAN. The zero value stands for the bind address.
	TunnelAddress netip.Addr

	// TunnelMTU is the MTU of the path between the hosts' tunnel addresses. 0: that of the interface.
	TunnelMTU int

	API APIAccess
}

// Config is what an operator sets for a node.
type Config struct {
	Bind      string // IP address of every port
	MovedFrom string // the operator's word that this machine had this address when it was enrolled, and has Bind now; "": it did not move
	DataDir   string
	Name      string // host name in the cluster; "": the machine's own
	Zone      string // empty: that of the join token, or else DefaultZone
	Voter     cluster.VoterPreference
	Witness   bool // votes and serves the API, and has no hypervisor

	Hypervisor Hypervisor
	Capacity   Ratios
	Live       Live
	Networks
	SharedDir      string // directory that other nodes have, too, for volumes of the shared types; "": none
	APITLS         bool
	TokenLife      time.Duration
	NoTokenRescope bool // a scoped token cannot be exchanged for another scope
	Lifecycle      lead.Lifecycle

	SnapshotEvery uint64 // entries of the log from one snapshot of the state to the next; 0: raftfsm's default
	Log           *slog.Logger
	Version       string
	Manual        fs.FS // the Markdown pages that are served with the web UI; nil: none

	seams
}

// seams are what tests have be otherwise.
type seams struct {
	seats    int    // how many nodes are in Raft while this one leads; 0: raftfsm.MaxMembers
	commands uint32 // what this node says that it knows of the command set; 0: all of this build. Tests have it be of an older version

	startWait time.Duration        // how long a node that starts waits for the others' answers; 0: startTimeout
	ahead     func() time.Duration // how much later it is for the cluster's state and its keys than by the clocks; nil: not at all

	machine simhost.Host // nil: the real one
}

// Hypervisor says what runs the guests.
type Hypervisor struct {
	Driver        string // "libvirt" or "sim"
	VirtType      string // "auto", "kvm", "qemu" or "xen"
	LibvirtSocket string
	Shutdown      time.Duration // that a guest has to shut down before its power is cut, unless its image says how long; Nova's shutdown_timeout
	HooksDir      string        // see defaultHooksDir
	KeepReplicas  bool          // the second copy of a guest's disks goes on when the guest is started anew
	RecordWrites  bool          // replicated guests' recent writes are recorded, which bounds the work after a crash
	Sim           SimHost
	Traits        []string // that operators give this host, beside what is found out about it

	CPUMode         string // "auto" or "", "host-model", "host-passthrough", "custom" or "maximum"
	CPUModel        string // implies CPUMode "custom"
	AssumeMirrorFix bool   // QEMU has the fix for lost writes in disk mirrors, whatever its version

	DedicatedCPUs string // the CPUs that only instances with dedicated CPUs get, as cluster.ParseCPUSet reads them
}

// SimHost is the size of a simulated host.
type SimHost struct {
	VCPUs     int
	MemoryMiB int64
	DiskGiB   int64
	BootDelay time.Duration

	CPU         string // the model of its CPU; "": sim's default
	QEMUVersion string // e.g. 7.2.0; "": sim's default

	Cells     int   // NUMA cells, among which everything is divided; 0: one
	GPUs      int   // PCI devices that can be passed through
	HugePages int64 // of 2 MiB, in each cell

	// Networks has the node build its networks in the kernel, with a veth in place of each guest.
	Networks bool
}

// Ratios say how much of the machine is promised to instances.
type Ratios struct {
	CPU, Memory, Disk float64 // allocation ratios
	ReservedMemoryMiB int64
	ReservedDiskGiB   int64

	// GuestOverheadMiB is the first value of cluster.Settings.GuestOverheadMiB. Only Init reads it.
	GuestOverheadMiB int64
}

// DefaultConfig is a node as it is when nothing is set. The ratios are Nova's initial_cpu_allocation_ratio,
// initial_ram_allocation_ratio and initial_disk_allocation_ratio.
func DefaultConfig() Config {
	return Config{
		DataDir: DefaultDataDir,
		Voter:   cluster.VoterAuto,
		Hypervisor: Hypervisor{
			Driver:        "libvirt",
			KeepReplicas:  true,
			RecordWrites:  true,
			HooksDir:      defaultHooksDir,
			VirtType:      "auto",
			CPUMode:       autoCPUMode,
			LibvirtSocket: defaultLibvirtSocket,
			Shutdown:      time.Minute,
			Sim:           SimHost{VCPUs: 64, MemoryMiB: 256 * 1024, DiskGiB: 4096, BootDelay: 500 * time.Millisecond},
		},
		Capacity:  Ratios{CPU: 4, Memory: 1, Disk: 1, ReservedMemoryMiB: 512},
		Live:      Live{AutoConverge: true, TimeoutPerGiB: defaultMigrationTimeout},
		APITLS:    true,
		TokenLife: time.Hour,
		Log:       slog.Default(),
		Version:   "devel",
	}
}

// Validate checks the settings and fills in what follows from them. The error names the flag to mend.
func (c *Config) Validate() error {
	if c.Bind == "" {
		return errors.New("--bind is missing: set it to the IP address at which other nodes reach this machine")
	}
	c.Bind = canonicalAddress(c.Bind)
	if err := checkReachable(c.Bind); err != nil {
		return err
	}
	c.Version = displayed(c.Version)
	if c.SharedDir != "" {
		c.SharedDir = filepath.Clean(c.SharedDir)
	}
	if err := c.validateDataAddress(); err != nil {
		return err
	}
	if !c.APITLS && !netip.MustParseAddr(c.Bind).IsLoopback() {
		return fmt.Errorf("--api-tls=off is for loopback addresses only, and --bind is %s", c.Bind)
	}
	if c.Name == "" {
		var err error
		if c.Name, err = os.Hostname(); err != nil {
			return fmt.Errorf("find this machine's host name (set --name): %w", err)
		}
	}
	if err := checkName(c.Name); err != nil {
		return err
	}
	switch c.Voter {
	case cluster.VoterAuto, cluster.VoterNever, cluster.VoterPrefer:
	default:
		return fmt.Errorf("--voter %q is not auto, never or prefer", c.Voter)
	}
	if c.Witness {
		if err := c.configureWitness(); err != nil {
			return err
		}
	}
	if c.Lifecycle.ResizeConfirm < 0 || c.Lifecycle.DeferredDelete < 0 {
		return errors.New("--resize-confirm and --deferred-delete must not be negative")
	}
	if _, err := c.consoleOrigins(); err != nil {
		return err
	}
	if c.TokenLife <= 0 {
		return errors.New("--token-life must be above 0")
	}
	return errors.Join(c.validateTunnel(), c.API.validate(c.APITLS), c.Capacity.validate(), c.Live.validate(), c.Hypervisor.validate(), c.Hypervisor.validateCPU())
}

// canonicalAddress returns a setting's address as the state stores it, or unchanged if it is none.
func canonicalAddress(text string) string {
	if a, err := usertext.Addr(text); err == nil {
		return a.Unmap().String()
	}
	return text
}

// checkReachable refuses what cannot be an address that peers reach one machine by.
func checkReachable(address string) error {
	a, err := netip.ParseAddr(address)
	switch {
	case err != nil:
		return fmt.Errorf("--bind %q is not an IP address", address)
	case a.IsUnspecified(), a.IsMulticast(), a.Zone() != "", a.IsLinkLocalUnicast() && a.Is6():
		return fmt.Errorf("--bind %s is not an address that other nodes can reach: use an address of this machine", address)
	}
	return nil
}

// names are what host names consist of (RFC 1123), and the underscore that some have.
var names = lazyregexp.New(`^[A-Za-z0-9]([A-Za-z0-9._-]{0,251}[A-Za-z0-9])?$`)

// checkName refuses names that no host has, or that name every host: they stand in certificates, URLs and listings.
func checkName(name string) error {
	if !names.MatchString(name) || strings.EqualFold(name, "localhost") {
		return fmt.Errorf("name (--name) %.64q is not a valid host name: use at most 253 letters, digits, dots, dashes and underscores, and not localhost", name)
	}
	return nil
}

// The bounds of the ratios: the cluster keeps them in thousandths.
const minRatio, maxRatio = 0.001, 1000

func (r *Ratios) validate() error {
	for _, x := range []float64{r.CPU, r.Memory, r.Disk} {
		if !(x >= minRatio && x <= maxRatio) { // NaN is neither
			return fmt.Errorf("--cpu-ratio, --memory-ratio and --disk-ratio must be %g to %g", minRatio, float64(maxRatio))
		}
	}
	if r.ReservedMemoryMiB < 0 || r.ReservedDiskGiB < 0 {
		return errors.New("--reserved-memory-mib and --reserved-disk-gib must not be negative")
	}
	return nil
}

func (h *Hypervisor) validate() error {
	if h.Driver != "libvirt" && h.Driver != "sim" {
		return fmt.Errorf("--driver %q is not libvirt or sim", h.Driver)
	}
	if s := h.Sim; h.Simulated() && (s.VCPUs < 1 || s.MemoryMiB < 1 || s.DiskGiB < 1 || s.BootDelay < 0) {
		return errors.New("--sim-vcpus, --sim-memory-mib and --sim-disk-gib must be above 0, and --sim-boot-delay must not be negative")
	}
	if s := h.Sim; s.Cells < 0 || s.Cells > cluster.MaxHostCells || s.GPUs < 0 || s.GPUs > 128 || s.HugePages < 0 || s.HugePages > s.MemoryMiB/2/int64(max(1, s.Cells)) {
		return errors.New("--sim-cells must be at most 64, --sim-gpus at most 128, and --sim-huge-pages must fit into a cell's memory")
	}
	if _, err := cluster.ParseCPUSet(h.DedicatedCPUs); err != nil {
		return fmt.Errorf("--cpu-dedicated-set: %w", err)
	}
	if h.Shutdown <= 0 {
		return errors.New("--shutdown-timeout must be above 0")
	}
	switch h.VirtType {
	case "auto", "kvm", "qemu":
		return nil
	case "xen":
		return unless(h.Driver == "libvirt" && h.cpuMode() == "" && h.DedicatedCPUs == "",
			"--virt-type xen cannot be combined with --driver sim, --cpu-mode, --cpu-model or --cpu-dedicated-set")
	}
	return fmt.Errorf("--virt-type %q is not auto, kvm, qemu or xen", h.VirtType)
}

func (c *Config) commandVersion() uint32 {
	if c.commands != 0 {
		return c.commands
	}
	return cluster.CommandVersion
}

func (c *Config) raftSeats() int { return cmp.Or(c.seats, raftfsm.MaxMembers) }

// shifted is the clock as the tests have it be.
func (c *Config) shifted(clock func() time.Time) func() time.Time {
	if c.ahead == nil {
		return clock
	}
	return func() time.Time { return clock().Add(c.ahead()) }
}

// at joins the bind address and a port.
func (c *Config) at(port int) string { return hostPort(c.Bind, port) }

func hostPort(ip string, port int) string {
	if a, err := netip.ParseAddr(ip); err == nil {
		return netip.AddrPortFrom(a, uint16(port)).String()
	}
	return ip + ":" + strconv.Itoa(port)
}
