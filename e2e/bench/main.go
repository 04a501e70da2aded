package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// options is what the command line says.
type options struct {
	binary   string
	baseline string // another kilonova binary to compare with
	dir      string // holds the nodes' data
	loopback string // the nodes' addresses without the last number
	json     string // where the figures go for machines; "": nowhere
	profiles string // where CPU profiles of the nodes go; "": nowhere
	only     string
	link     string // the speed of the link that cold migrations go over, in the notation of tc(8)
	runs     int
	creates  int
	kills    int           // of leaders, in one run
	servers  int           // in the cluster of scale/servers
	guests   int           // of full-host
	nodes    int           // in the cluster of scale/nodes
	idle     time.Duration // for which that cluster is watched
	loops    int           // that keep processors busy meanwhile

	seed       uint64 // of the sweep's clouds
	dimensions string // that the sweep grows
	match      string // texts in the operations that it times

	buildMiB    int
	backupMiB   int // of data on the disk that is backed up
	scanDeleted int // deleted backups in the bucket of standby-scan

	gapGiB        []int // the sizes of the data in replica/gaps
	gapOperations []gapOperation
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	err := command(ctx, os.Args[1:])
	switch {
	case err == nil:
	case errors.Is(err, flag.ErrHelp):
		os.Exit(2)
	default:
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

// command measures what the arguments ask for.
func command(ctx context.Context, args []string) error {
	if len(args) > 0 && args[0] == streamVerb {
		return streams(ctx, args[1:], os.Stdout)
	}
	if len(args) == 2 && args[0] == backupVerb {
		return runBackupJob(ctx, args[1], os.Stdout)
	}
	var o options
	flags := flag.NewFlagSet("bench", flag.ContinueOnError)
	flags.StringVar(&o.binary, "kilonova", "bin/kilonova", "path of the kilonova binary")
	flags.StringVar(&o.baseline, "baseline", "", "path of another kilonova binary: measure both in turns and print the ratios")
	flags.StringVar(&o.dir, "dir", os.TempDir(), "directory on the disk to measure")
	flags.StringVar(&o.loopback, "loopback", "", "first three octets of the nodes' addresses (default: a free subnet)")
	flags.StringVar(&o.json, "json", "", "write the results to this file as JSON")
	flags.StringVar(&o.profiles, "profiles", "", "directory for CPU profiles of the nodes under load")
	flags.StringVar(&o.only, "only", "", "comma-separated measurements to run: "+strings.Join(names(), ", ")+" (default: all)")
	flags.StringVar(&o.link, "link", "1gbit", "link speed for cold migrations, in tc(8) notation")
	flags.IntVar(&o.runs, "runs", 5, "number of runs of each measurement")
	flags.IntVar(&o.creates, "creates", 1000, "number of creates per run")
	flags.IntVar(&o.kills, "kills", 10, "number of leaders to kill per failover run")
	flags.IntVar(&o.servers, "servers", 100_000, "number of servers for scale/servers")
	flags.IntVar(&o.guests, "guests", 48, "number of real guests for full-host, which needs 150 MiB for each")
	flags.IntVar(&o.nodes, "nodes", 200, "number of nodes for scale/nodes, which needs 50 MiB for each")
	flags.DurationVar(&o.idle, "idle", 10*time.Minute, "how long scale/nodes watches the idle cluster")
	flags.IntVar(&o.buildMiB, "build-mib", 1024, "MiB of data for replica/first-build and transfer-cpu")
	flags.IntVar(&o.loops, "busy", 0, "number of busy loops to run during failover")
	flags.IntVar(&o.backupMiB, "backup-mib", 2000, "MiB of data on the disk that is backed up, at least 100")
	flags.IntVar(&o.scanDeleted, "scan-deleted", 1440, "number of deleted backups for standby-scan")
	flags.Uint64Var(&o.seed, "seed", 1, "seed of the clouds that the sweep generates")
	flags.StringVar(&o.dimensions, "dimensions", strings.Join(dimensions, ","), "what the sweep grows, each by itself; + joins those that grow together")
	flags.StringVar(&o.match, "match", "", "time only the sweep's routes and blocks of commands that contain one of these comma-separated texts")
	gapGiB := flags.String("gap-gib", "1,8", "comma-separated GiB of data for replica/gaps, which needs 8 times as much space")
	gapOperations := flags.String("gap-operations", strings.Join(gapOperationNames(), ","), "comma-separated operations of replica/gaps")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if flags.NArg() > 0 {
		return fmt.Errorf("unknown argument %q", flags.Arg(0))
	}
	if o.runs < 1 || o.creates < 1 || o.kills < 1 || o.servers < 1 || o.nodes < 1 || o.idle <= 0 {
		return errors.New("--runs, --creates, --kills, --servers, --nodes and --idle must be above 0")
	}
	if o.backupMiB < 100 || o.guests < 8 {
		return errors.New("--backup-mib must be at least 100, and --guests at least 8")
	}
	chosen, err := choose(o.only)
	if err := errors.Join(err, o.chooseGaps(*gapGiB, *gapOperations)); err != nil {
		return err
	}
	if o.binary, err = filepath.Abs(o.binary); err != nil {
		return err
	}
	if _, err := os.Stat(o.binary); err != nil {
		return fmt.Errorf("find the kilonova program (make build makes it): %w", err)
	}
	if o.baseline == "" {
		return measure(ctx, o, chosen)
	}
	if o.json != "" {
		return errors.New("--json cannot be combined with --baseline")
	}
	if o.baseline, err = filepath.Abs(o.baseline); err != nil {
		return err
	}
	return compare(ctx, o, chosen)
}

// measure runs the chosen measurements and prints what they found. What was found before an error is printed too.
func measure(ctx context.Context, o options, chosen []measurement) error {
	b := &bench{options: o}
	failed := b.run(ctx, chosen)
	writeTable(os.Stdout, b.figures)
	if o.json == "" {
		return failed
	}
	text, err := json.MarshalIndent(b.figures, "", "  ")
	if err == nil {
		err = os.WriteFile(o.json, append(text, '\n'), 0o644)
	}
	return errors.Join(failed, err)
}

// run makes the chosen measurements, and goes on after one that fails.
func (b *bench) run(ctx context.Context, chosen []measurement) error {
	defer b.close()
	var failed error
	for _, m := range chosen {
		b.say("%s", m.title)
		if err := m.run(ctx, b); err != nil {
			failed = errors.Join(failed, fmt.Errorf("%s: %w", m.name, err))
		}
		if ctx.Err() != nil {
			break
		}
	}
	return failed
}

// measurement is one group of figures that are measured together.
type measurement struct {
	name  string
	title string
	run   func(context.Context, *bench) error
}

// measurements are in the order in which they are made: an idle cluster first, then more and more in it.
func measurements() []measurement {
	return []measurement{
		{"placement", "placement, with 1,000 and 100,000 nodes", measurePlacement},
		{"idle", "three idle nodes", measureIdle},
		{"latency", "one create at a time", measureLatency},
		{"creates", "creates by 64 concurrent clients", measureCreates},
		{"burst", "1,000 servers in one request", measureBurst},
		{"overload", "creates at multiples of the saturation rate", measureOverload},
		{"file", "kilonova cluster export and apply with 1,000 projects", measureClusterFile},
		{"failover", "writes after the loss of the leader", measureFailover},
		{"scale/etcd", "creates, compared with puts into etcd", measureAgainstEtcd},
		{"backup-age", "one backup, before and after 3,000 deleted ones", measureBackupAge},
		{"commands", "common commands, DNS queries and a nightly backup, among 300 and 3,000 servers", measureCommands},
		{"sweep/operations", "routes, commands and background work, at ten times the size", measureSweep},
		{"scale/servers", "a cluster with very many servers", measureManyServers},
		{"scale/nodes", "a cluster with very many nodes", measureManyNodes},
		{"start", "from the request to the start of a real domain", measureStart},
		{"full-host", "many real guests on one host: their idle cost, a failover and a drain", measureFullHost},
		{"operations", "server operations, compared with virsh", measureOperations},
		{"live", "live migration, compared with virsh", measureLive},
		{"disk-move", "a running guest's disk moves to another pool", measureDiskMove},
		{"replica/gaps", "how long each operation leaves an HA server without protection", measureProtectionGaps},
		{"replica/build", "a guest's writes while its replica is built or compared", measureReplicaBuild},
		{"replica/first-build", "the first build for an idle guest, compared with qemu-img", measureFirstBuild},
		{"replica/record", "what the record of recent writes costs a guest", measureRecordCost},
		{"replica/links", "the stall of a replicated server's writes when one of two links is cut", measureLinkCuts},
		{"replica/failover", "from a host's power loss until its server's QEMU runs elsewhere", measureServerFailover},
		{"replica/cpu", "the daemons' CPU time for a replicated write, and a guest's sequential writes", measureReplicaCPU},
		{"replica/writes", "writes with a replica, compared with a local disk, on four kinds of devices", measureReplicaWrites},
		{"replica/mirror", "writes with a replica, compared with QEMU's own mirror into a qemu-nbd", measurePlainMirror},
		{"transfer-cpu", "each daemon's CPU time in migrations and in an image's distribution", measureTransferCPU},
		{"import-project", "the disks of a project from another cloud, compared with a plain download", measureProjectImport},
		{"copy", "cold migration, compared with a plain TCP stream", measureCopy},
		{"backups", "backups and restores, compared with zstd and qemu-img", measureBackups},
		{"backup-instant", "instant restores of 1 and 10 GiB, compared with ordinary ones", measureInstantRestore},
		{"backup-requests", "the requests of a backup without changes, at two sizes", measureBackupRequests},
		{"standby-scan", "a standby's scan of a SeaweedFS bucket with Object Lock, with and without deleted backups", measureSeaweedScan},
		{"networks/paths", "private networks, routers and floating IPs, compared with a plain bridge", measureNetworks},
		{"networks/routers", "500 routers with networks on one host", measureManyRouters},
	}
}

func names() []string {
	var out []string
	for _, m := range measurements() {
		out = append(out, m.name)
	}
	return out
}

// choose returns the named measurements, or all if none is named. The part of a name before a slash
// stands for the whole group.
func choose(only string) ([]measurement, error) {
	all := measurements()
	if only == "" {
		return all, nil
	}
	var chosen []measurement
	for name := range strings.SplitSeq(only, ",") {
		before := len(chosen)
		for _, m := range all {
			if m.name == name || strings.HasPrefix(m.name, name+"/") {
				chosen = append(chosen, m)
			}
		}
		if len(chosen) == before {
			return nil, fmt.Errorf("there is no figure %q: choose among %s", name, strings.Join(names(), ", "))
		}
	}
	return chosen, nil
}

// bench is what the measurements share.
type bench struct {
	options
	figures []figure
	shared  *testCluster // the cluster; made when it is first needed
}

func (b *bench) say(format string, args ...any) { fmt.Fprintf(os.Stderr, "==> "+format+"\n", args...) }

func (b *bench) note(format string, args ...any) { fmt.Fprintf(os.Stderr, "    "+format+"\n", args...) }

func (b *bench) add(f ...figure) { b.figures = append(b.figures, f...) }

// ensureCluster gives the cluster, whose nodes answer.
func (b *bench) ensureCluster(ctx context.Context) (*testCluster, error) {
	if b.shared != nil {
		return b.shared, nil
	}
	t, err := newTestCluster(ctx, b.options)
	if err != nil {
		return nil, err
	}
	b.shared = t
	return t, nil
}

// close ends the cluster, if there is one. The next measurement that needs one makes another.
func (b *bench) close() {
	if b.shared != nil {
		b.shared.close()
		b.shared = nil
	}
}
