package harness

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/internal/testenv"
)

// StopGrace is how long a daemon may take to exit by itself.
const StopGrace = 20 * time.Second

// LogDuration logs how long a step took.
func (s *Cluster) LogDuration(what string, began time.Time) {
	s.T.Helper()
	s.T.Logf("%s: %.1f s", what, time.Since(began).Seconds())
}

const (
	// WaitLimit bounds every wait. It catches a hang and does not judge speed: a wait ends as soon
	// as its condition holds.
	WaitLimit = 10 * time.Minute
	// PollEvery is the pause between two checks of a condition.
	PollEvery = 250 * time.Millisecond

	testTimeout = 30 * time.Minute // for a whole test, including the start of its cluster
	closingTime = time.Minute      // kept free to remove the cluster before go test's own timeout
	uploadLimit = WaitLimit
	logLines    = 40 // of each daemon, shown after a failure
)

// Main runs a package's tests, and fails if they leave a part of a lab behind. Call it from
// TestMain.
func Main(m *testing.M) {
	status := m.Run()
	if os.Geteuid() == 0 && !testing.Short() {
		if left, err := lab.StillLeft(); err != nil || len(left) > 0 {
			fmt.Fprintln(os.Stderr, "left behind by the tests:", left, err)
			status = 1
		}
	}
	os.Exit(status)
}

// NeedHosts checks that the test can make hosts, and returns the program under test.
func NeedHosts(t *testing.T) string {
	t.Helper()
	binary := testenv.Binary(t)
	testenv.NeedRoot(t)
	return binary
}

// Cluster is a cluster that belongs to one test. Its methods fail the test when something goes
// wrong, unless they return an error.
type Cluster struct {
	*cloud.Cloud
	T   *testing.T
	Ctx context.Context
}

// NewCluster makes a cluster that is removed when the test ends. If the test fails, it prints the
// end of each daemon's log.
func NewCluster(t *testing.T, opts cloud.Options) *Cluster {
	t.Helper()
	return NewLongCluster(t, opts, testTimeout)
}

// NewLongCluster is NewCluster with a time limit of the caller's choice. The timeout of go test
// still applies.
func NewLongCluster(t *testing.T, opts cloud.Options, limit time.Duration) *Cluster {
	t.Helper()
	today := NeedHosts(t)
	opts.Binary = cmp.Or(opts.Binary, today)
	began := time.Now()
	end := began.Add(limit)
	if all, ok := t.Deadline(); ok && all.Add(-closingTime).Before(end) {
		end = all.Add(-closingTime)
	}
	ctx, cancel := context.WithDeadline(context.Background(), end)
	t.Cleanup(cancel)
	c, err := cloud.Up(ctx, opts)
	if err != nil {
		t.Fatal(err)
	}
	s := &Cluster{Cloud: c, T: t, Ctx: ctx}
	t.Cleanup(func() {
		if t.Failed() {
			s.showLogs()
		}
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	t.Logf("%d nodes are up after %.1f s", opts.Nodes, time.Since(began).Seconds())
	return s
}

// NewSimCluster makes a cluster whose nodes use the simulated driver.
func NewSimCluster(t *testing.T, nodes int, flags ...string) *Cluster {
	t.Helper()
	return NewCluster(t, cloud.Options{Nodes: nodes, Driver: "sim", DiskMiB: 1024, Flags: append([]string{"--sim-boot-delay", "50ms"}, flags...)})
}

// On returns the same cluster for a subtest.
func (s *Cluster) On(t *testing.T) *Cluster { return &Cluster{Cloud: s.Cloud, T: t, Ctx: s.Ctx} }

// Run runs one step as a subtest. Later steps depend on it, so the test ends if it fails.
func (s *Cluster) Run(name string, tell func(s *Cluster)) {
	s.T.Helper()
	if !s.T.Run(name, func(t *testing.T) { tell(s.On(t)) }) {
		s.T.FailNow()
	}
}

// Must ends the test if err is not nil.
func (s *Cluster) Must(err error) {
	s.T.Helper()
	if err != nil {
		s.T.Fatal(err)
	}
}

func (s *Cluster) showLogs() {
	for _, n := range s.Nodes {
		if n.Daemon == nil {
			continue
		}
		log, err := n.Daemon.Log()
		if err != nil {
			s.T.Log(err)
			continue
		}
		lines := strings.Split(strings.TrimSpace(log), "\n")
		s.T.Logf("the end of the log of %s:\n%s", n.Name(), strings.Join(lines[max(0, len(lines)-logLines):], "\n"))
		s.showQEMULogs(n)
		s.showCPUs(n)
	}
}

// showQEMULogs prints what the node's QEMUs logged, such as a failed assertion, without their command lines.
func (s *Cluster) showQEMULogs(n *cloud.Node) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	log, _ := n.Host.Run(ctx, "sh", "-c", `grep -shv -e '\\$' -e '^-' -e 'starting up' /var/log/libvirt/qemu/*.log | tail -n 20`)
	if log != "" {
		s.T.Logf("the end of QEMU's logs on %s:\n%s", n.Name(), log)
	}
}

// showCPUs prints where the vCPUs of the node's guests are, if a guest has several. One that hangs
// early in its boot prints nothing itself.
func (s *Cluster) showCPUs(n *cloud.Node) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	out, _ := n.Host.Run(ctx, "sh", "-c", `for guest in $(virsh list --uuid); do
		[ "$(virsh vcpucount --live --active $guest)" -gt 1 ] || continue
		echo $guest
		for what in status 'registers -a' 'lapic 0' 'lapic 1' irq; do
			virsh qemu-monitor-command --hmp $guest "info $what" | grep -vE '^(FPR|[XYZ]MM)'
		done
	done 2>/dev/null`)
	if strings.TrimSpace(out) != "" {
		s.T.Logf("the vCPUs of the guests on %s:\n%s", n.Name(), out)
	}
}

// Eventually calls ask until it returns nil. After the limit it fails the test with the last error.
func (s *Cluster) Eventually(what string, limit time.Duration, ask func() error) {
	s.T.Helper()
	began := time.Now()
	for {
		err := ask()
		if err == nil {
			return
		}
		if took := time.Since(began); took > limit || s.Ctx.Err() != nil {
			s.T.Fatalf("%s: not within %s: %v", what, took.Round(time.Second), err)
		}
		time.Sleep(PollEvery)
	}
}

// StockClient runs the openstack client against a node and returns its output.
func (s *Cluster) StockClient(via *cloud.Node, args ...string) string {
	s.T.Helper()
	out, err := s.Client(s.Ctx, via, "openstack", args...)
	s.Must(err)
	return out
}

// RunHere runs a program outside the hosts and returns its combined output.
func RunHere(ctx context.Context, argv ...string) (string, error) {
	out, err := exec.CommandContext(ctx, argv[0], argv[1:]...).CombinedOutput()
	return string(out), err
}
