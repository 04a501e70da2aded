package cli

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/usertext"
	"github.com/kilonova/kilonova/node"
)

// settings are the flags of the commands that run a node. Each has the same name as an environment variable
// (KILONOVA_DATA_DIR) and in the configuration file (data-dir); a flag goes before a variable, a variable before the file. What was
// given as a flag to "node init" or "node join" is remembered in the data directory and goes after all three, so that "node run" runs
// the same node.
type settings struct {
	cfg        node.Config
	configFile string
	voter      string
	apiTLS     string
	logLevel   string
	logFormat  string
	bridges    []string
	traits     []string
	importFrom []string
	forwarders []string
	guests     guestNetworkSettings
	tunnel     string
	data       string
}

const envPrefix = "KILONOVA_"

// addFlags gives a command the settings of a node.
func (s *settings) addFlags(cmd *cobra.Command) {
	s.cfg = node.DefaultConfig()
	s.cfg.Version, s.cfg.Manual = version, manualPages
	f := cmd.Flags()
	f.StringVar(&s.configFile, "config", node.DefaultConfigFile, "YAML configuration file; its keys are the names of these flags")
	f.StringVar(&s.cfg.Bind, "bind", "", "IP address on which other nodes and clients reach this host")
	f.StringVar(&s.data, "data-address", "", "IP address of this host on a second link, which carries replicas, migrations and images; each link stands in for the other")
	addDataDir(f, &s.cfg.DataDir)
	f.StringVar(&s.cfg.Name, "name", "", "name of this node (default: the host name)")
	f.StringVar(&s.cfg.Zone, "zone", "", "availability zone (default: that of the join token, or else "+node.DefaultZone+")")
	f.StringVar(&s.voter, "voter", "auto", "whether this node should be a Raft voter: auto, never or prefer")
	f.BoolVar(&s.cfg.Witness, "witness", false, "run as a witness, which votes but runs no guests; gives a two-host cluster its third voter")
	f.StringVar(&s.apiTLS, "api-tls", "on", "serve the API over HTTPS: on or off; off requires a loopback address")
	addAPIFlags(f, &s.cfg.API)
	f.DurationVar(&s.cfg.Lifecycle.ResizeConfirm, "resize-confirm", 0, "confirm resizes and cold migrations automatically after this time; 0 disables this")
	f.DurationVar(&s.cfg.Lifecycle.DeferredDelete, "deferred-delete", 0, "how long a deleted server can be restored; 0 deletes immediately")
	f.DurationVar(&s.cfg.TokenLife, "token-life", s.cfg.TokenLife, "lifetime of API tokens")
	f.BoolVar(&s.cfg.NoTokenRescope, "no-token-rescope", false, "refuse to exchange a scoped token for another scope; set it on every node")
	f.Uint64Var(&s.cfg.SnapshotEvery, "snapshot-entries", 0, "largest number of Raft log entries between state snapshots (default 8192)")
	f.StringVar(&s.logLevel, "log-level", "info", "log level: debug, info, warn or error")
	f.StringVar(&s.logFormat, "log-format", "text", "log format: text or json")
	f.StringVar(&s.cfg.SharedDir, "shared-dir", "", "directory on a shared file system (NFS, CephFS) that holds shared volumes")
	f.StringArrayVar(&s.bridges, "bridge", nil, "physical network and its Linux bridge, e.g. lan=br0; lan=br0,open lets project members create networks on it; may be given more than once")
	f.StringArrayVar(&s.traits, "trait", nil, "trait of this host, e.g. CUSTOM_SSD, which flavors request with trait:CUSTOM_SSD=required; may be given more than once")
	f.StringArrayVar(&s.importFrom, "import-from", nil, "non-public address range that images may be imported from and webhooks may be sent to, e.g. 10.0.5.0/24; may be given more than once")
	f.StringArrayVar(&s.cfg.ConsoleOrigins, "console-origin", nil, "site whose pages may open consoles, e.g. https://horizon.example.com; may be given more than once")
	f.StringArrayVar(&s.forwarders, "dns-forwarder", nil, "DNS server that answers guests' queries for outside names, as ADDRESS or ADDRESS:PORT; may be given more than once (default: those of the router's external network)")
	s.guests.addFlags(f)
	s.addTunnelFlags(f)
	h := &s.cfg.Hypervisor
	f.StringVar(&h.Driver, "driver", h.Driver, "hypervisor driver: libvirt, or sim for a simulated one")
	f.StringVar(&h.VirtType, "virt-type", h.VirtType, "virtualization type: auto, kvm, qemu or xen; auto takes servers only while a test shows that KVM works, and qemu emulates them")
	f.StringVar(&h.CPUMode, "cpu-mode", h.CPUMode, "CPU of guests: auto, host-model, host-passthrough, custom or maximum; auto is custom with --cpu-model, else host-model with KVM and maximum without")
	f.StringVar(&h.CPUModel, "cpu-model", "", "named CPU model of guests, e.g. Haswell-noTSX; \"kilonova cluster cpu-model\" prints the best one that all hosts have")
	f.StringVar(&h.DedicatedCPUs, "cpu-dedicated-set", "", "CPUs that only servers with hw:cpu_policy=dedicated get, e.g. 4-15,20-31; other servers share the rest")
	f.BoolVar(&h.AssumeMirrorFix, "assume-qemu-mirror-fix", false, "copy the disks of running guests although this QEMU version is known to lose writes; only for builds with the fix backported")
	f.StringVar(&h.LibvirtSocket, "libvirt-socket", h.LibvirtSocket, "UNIX socket of the local libvirtd")
	f.StringVar(&h.HooksDir, "hooks-dir", h.HooksDir, "folder with the programs update, upgrade, reboot, ready and poweroff, which a roll or a shutdown runs on this host")
	f.BoolVar(&h.KeepReplicas, "keep-replicas", h.KeepReplicas, "keep a server's replica current through a reboot or a stop and start, instead of comparing it again")
	f.BoolVar(&h.RecordWrites, "record-writes", h.RecordWrites, "record where replicated servers write, so that only those regions are compared after a crash")
	f.DurationVar(&h.Shutdown, "shutdown-timeout", h.Shutdown, "how long a guest may take to shut down before it is powered off; a server or its image can override this")
	f.IntVar(&h.Sim.VCPUs, "sim-vcpus", h.Sim.VCPUs, "number of CPUs of a simulated host")
	f.Int64Var(&h.Sim.MemoryMiB, "sim-memory-mib", h.Sim.MemoryMiB, "memory of a simulated host in MiB")
	f.Int64Var(&h.Sim.DiskGiB, "sim-disk-gib", h.Sim.DiskGiB, "disk size of a simulated host in GiB")
	f.DurationVar(&h.Sim.BootDelay, "sim-boot-delay", h.Sim.BootDelay, "boot time of a simulated guest")
	f.StringVar(&h.Sim.CPU, "sim-cpu", "", "CPU of a simulated host: Nehalem, Westmere, SandyBridge, Haswell, Skylake-Server, Opteron_G3, EPYC or EPYC-Rome (default Haswell)")
	f.StringVar(&h.Sim.QEMUVersion, "sim-qemu-version", "", "QEMU version of a simulated host, which also decides its machine types (default 9.0.0)")
	f.IntVar(&h.Sim.Cells, "sim-cells", 1, "number of NUMA cells of a simulated host")
	f.IntVar(&h.Sim.GPUs, "sim-gpus", 0, "number of GPUs of a simulated host")
	f.Int64Var(&h.Sim.HugePages, "sim-huge-pages", 0, "number of huge pages of 2 MiB in each cell of a simulated host")
	f.BoolVar(&h.Sim.Networks, "sim-networks", false, "build networks and routers in this host's kernel although guests are simulated, with a veth for each port; needs root")
	live := &s.cfg.Live
	f.BoolVar(&live.AutoConverge, "live-migration-auto-converge", live.AutoConverge, "throttle a guest that changes its memory faster than a live migration copies it (KVM only)")
	f.BoolVar(&live.PostCopy, "live-migration-post-copy", false, "use post-copy when a live migration is forced to complete: the guest resumes on the destination before all memory is copied (KVM only)")
	f.Int64Var(&live.MiBPerSecond, "live-migration-mibps", 0, "bandwidth limit of each live migration in MiB/s; 0 means no limit")
	f.IntVar(&live.Streams, "live-migration-streams", 0, "number of connections for a guest's memory in a live migration without post-copy (default: 4 with QEMU 9 or later, otherwise 1)")
	f.DurationVar(&live.MaxDowntime, "live-migration-downtime", 0, "maximum guest downtime in a live migration (default: the hypervisor's)")
	f.DurationVar(&live.TimeoutPerGiB, "live-migration-timeout", live.TimeoutPerGiB, "time for each GiB of memory and disks after which a live migration is aborted; 0 means no limit")
	r := &s.cfg.Capacity
	f.Float64Var(&r.CPU, "cpu-ratio", r.CPU, "CPU overcommit ratio: vCPUs per physical CPU")
	f.Float64Var(&r.Memory, "memory-ratio", r.Memory, "memory overcommit ratio")
	f.Float64Var(&r.Disk, "disk-ratio", r.Disk, "disk overcommit ratio")
	f.Int64Var(&r.ReservedMemoryMiB, reservedMemoryFlag, r.ReservedMemoryMiB, "memory reserved for the host in MiB; a new host with more than 30 GiB saves 3 % of its memory instead")
	f.Int64Var(&r.ReservedDiskGiB, "reserved-disk-gib", r.ReservedDiskGiB, "disk space reserved for the host in GiB")
}

func addDataDir(f *pflag.FlagSet, into *string) {
	f.StringVar(into, "data-dir", node.DefaultDataDir, "data directory of the node")
}

// config reads the environment and the file, and gives the node's configuration.
func (s *settings) config(cmd *cobra.Command) (node.Config, error) {
	if err := fill(cmd.Flags()); err != nil {
		return s.cfg, err
	}
	s.cfg.Voter = cluster.VoterPreference(s.voter)
	var err error
	if s.cfg.APITLS, err = usertext.Bool(s.apiTLS); err != nil {
		return s.cfg, fmt.Errorf("--api-tls %q is not on or off", s.apiTLS)
	}
	if s.cfg.Bridges, s.cfg.Open, err = parseBridges(s.bridges); err != nil {
		return s.cfg, err
	}
	if s.cfg.ImportFrom, err = parsePrefixes(s.importFrom); err != nil {
		return s.cfg, err
	}
	if s.cfg.DNSForwarders, err = parseForwarders(s.forwarders); err != nil {
		return s.cfg, err
	}
	if err := s.guests.apply(&s.cfg.Networks); err != nil {
		return s.cfg, err
	}
	if s.cfg.TunnelAddress, err = parseOptionalAddress("--tunnel-address", s.tunnel); err != nil {
		return s.cfg, err
	}
	if s.cfg.DataAddress, err = parseOptionalAddress("--data-address", s.data); err != nil {
		return s.cfg, err
	}
	if s.cfg.Hypervisor.Traits, err = parseTraits(s.traits); err != nil {
		return s.cfg, err
	}
	if s.cfg.Log, err = newLogger(os.Stderr, s.logLevel, s.logFormat); err != nil {
		return s.cfg, err
	}
	return s.cfg, node.CheckCPU(cmd.Context(), s.cfg)
}

// configSetting names the configuration file. It is remembered, and only a flag or a variable names another.
const configSetting = "config"

// notSettings are flags that neither a variable nor the file sets.
var notSettings = []string{"config", "help", "enrol-only", "restore", "moved-from", "network-defaults", "tunnel-encryption", "api-address"}

// notRemembered are flags that say whom this one call is for, or that the node's identity holds.
var notRemembered = []string{"data-dir", "bind", "name", "token", "help", "enrol-only", "restore", "network-defaults", "tunnel-encryption", "api-address"}

// remember keeps the settings that were given as flags, beside those of earlier calls.
func remember(flags *pflag.FlagSet, given []string) error {
	if len(given) == 0 {
		return nil
	}
	dir := flags.Lookup("data-dir").Value.String()
	kept, err := readConfigFile(node.RememberedSettings(dir), false)
	if err != nil {
		return err
	}
	if kept == nil {
		kept = map[string]any{}
	}
	for _, name := range given {
		f := flags.Lookup(name)
		switch many, ok := f.Value.(pflag.SliceValue); {
		case ok:
			kept[name] = many.GetSlice()
		case name == configSetting, (name == "api-cert" || name == "api-key") && f.Value.String() != "": // the next command is called from elsewhere
			if kept[name], err = filepath.Abs(f.Value.String()); err != nil {
				return fmt.Errorf("save the path of --%s: %w", name, err)
			}
		default:
			kept[name] = f.Value.String()
		}
	}
	b, err := yaml.Marshal(kept)
	if err != nil {
		return fmt.Errorf("save the settings: %w", err)
	}
	return node.RememberSettings(dir, b)
}

// given are the settings among the flags that stand on the command line. Ask before fill, which sets others.
func given(flags *pflag.FlagSet) []string {
	var names []string
	flags.Visit(func(f *pflag.Flag) {
		if !slices.Contains(notRemembered, f.Name) {
			names = append(names, f.Name)
		}
	})
	return names
}

// fill sets the flags that were not given: from the environment, then from the configuration file, then from what is remembered.
func fill(flags *pflag.FlagSet) error {
	path, named := configPath(flags)
	if !named {
		remembered, err := rememberedConfig(flags)
		if err != nil {
			return err
		}
		if remembered != "" {
			path, named = remembered, true
		}
	}
	file, err := readConfigFile(path, named)
	if err != nil {
		return err
	}
	if err := fillFrom(flags, file, "configuration file", true); err != nil {
		return err
	}
	kept, err := readConfigFile(node.RememberedSettings(flags.Lookup("data-dir").Value.String()), false)
	if errors.Is(err, os.ErrPermission) {
		return nil // who may not read it may not run the node either, and is told so there
	}
	if err != nil {
		return err
	}
	for _, name := range append(notRemembered, configSetting) { // earlier builds remembered some of them
		delete(kept, name)
	}
	return fillFrom(flags, kept, "saved settings", false)
}

// rememberedConfig is the configuration file that was named when this machine was enrolled; "": none, or it is not for us to read.
func rememberedConfig(flags *pflag.FlagSet) (string, error) {
	dir, err := dataDir(flags)
	if err != nil {
		return "", err
	}
	kept, err := readConfigFile(node.RememberedSettings(dir), false)
	if errors.Is(err, os.ErrPermission) {
		return "", nil
	}
	path, _ := kept[configSetting].(string)
	return path, err
}

// fillFrom sets the flags that were not set yet, from the environment if that is asked for, and then from a file.
func fillFrom(flags *pflag.FlagSet, file map[string]any, source string, env bool) error {
	var errs []error
	flags.VisitAll(func(f *pflag.Flag) {
		if slices.Contains(notSettings, f.Name) {
			return
		}
		values, from := []string(nil), ""
		if env {
			values, from = fromEnv(f)
		}
		if values == nil {
			var err error
			if values, err = fromFile(f, file); err != nil {
				errs = append(errs, fmt.Errorf("%s: %w", source, err))
			}
			from = source
		}
		delete(file, f.Name)
		if f.Changed {
			return
		}
		for _, v := range values {
			if err := flags.Set(f.Name, v); err != nil {
				errs = append(errs, fmt.Errorf("%s: %s: %w", from, f.Name, err))
			}
		}
	})
	for _, name := range slices.Sorted(maps.Keys(file)) {
		errs = append(errs, fmt.Errorf("%s: there is no setting %q", source, name))
	}
	return errors.Join(errs...)
}

// fromEnv is what the environment says about a flag, and under which name; nil when it says nothing.
func fromEnv(f *pflag.Flag) (values []string, name string) {
	name = envPrefix + strings.ToUpper(strings.ReplaceAll(f.Name, "-", "_"))
	v := os.Getenv(name)
	switch {
	case v == "":
		return nil, name
	case takesMany(f):
		return splitPairs(v), name
	}
	return []string{v}, name
}

// splitPairs takes "lan=br0,open,dmz=br1" apart: what has no "=" belongs to the pair before it.
func splitPairs(text string) []string {
	var pairs []string
	for _, part := range strings.Split(text, ",") {
		if len(pairs) > 0 && !strings.Contains(part, "=") {
			pairs[len(pairs)-1] += "," + part
			continue
		}
		pairs = append(pairs, part)
	}
	return pairs
}

// fromFile is what a file of settings says about a flag; nil when it says nothing.
func fromFile(f *pflag.Flag, file map[string]any) (values []string, err error) {
	switch v := file[f.Name].(type) {
	case nil: // it is absent, or has no value
	case []any:
		if !takesMany(f) {
			return nil, fmt.Errorf("%s takes one value, not a list", f.Name)
		}
		for _, item := range v {
			values = append(values, fmt.Sprint(item))
		}
	case map[string]any: // bridge: {lan: br0}
		if !takesMany(f) {
			return nil, fmt.Errorf("%s takes one value, not a map", f.Name)
		}
		for _, k := range slices.Sorted(maps.Keys(v)) {
			values = append(values, fmt.Sprintf("%s=%v", k, v[k]))
		}
	default:
		values = []string{fmt.Sprint(v)}
	}
	return values, nil
}

func takesMany(f *pflag.Flag) bool { return f.Value.Type() == "stringArray" }

// dataDir is the data directory of a command that does not run a node, but asks the one that runs here.
func dataDir(flags *pflag.FlagSet) (string, error) {
	f := flags.Lookup("data-dir")
	if f.Changed {
		return f.Value.String(), nil
	}
	if os.Getenv(envPrefix+"DATA_DIR") == "" {
		if _, named := configPath(flags); !named && !readable(node.DefaultConfigFile) {
			return defaultDataDir, nil // not an administrator, who will be told about the directory itself
		}
	}
	file, err := readConfigFile(configPath(flags))
	if err != nil {
		return "", err
	}
	values, _ := fromEnv(f)
	if values == nil {
		if values, err = fromFile(f, file); err != nil {
			return "", fmt.Errorf("configuration file: %w", err)
		}
	}
	if len(values) == 0 {
		return defaultDataDir, nil
	}
	return values[0], nil
}

func readable(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	f.Close()
	return true
}

// configPath is the configuration file, and whether the user named it. The default one need not exist.
func configPath(flags *pflag.FlagSet) (path string, named bool) {
	if f := flags.Lookup("config"); f != nil && f.Changed {
		return f.Value.String(), true
	}
	if v := os.Getenv(envPrefix + "CONFIG"); v != "" {
		return v, true
	}
	return node.DefaultConfigFile, false
}

// readConfigFile reads a file of settings. Only a file that the user named has to exist.
func readConfigFile(path string, named bool) (map[string]any, error) {
	settings, err := usertext.ReadYAML(path, usertext.RefuseDuplicates)
	if errors.Is(err, os.ErrNotExist) && !named {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the configuration file: %w", err)
	}
	return settings, nil
}
