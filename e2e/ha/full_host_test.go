package ha

import (
	"flag"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/procfs"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

var fullHostGuests = flag.Int("guests", 150, "how many guests TestFullHost runs on one host")

// fullHost is a cluster whose guests halt in their boot sector, so that they cost no CPU time.
type fullHost struct {
	*harness.Cluster
	guests int
}

// One host runs 150 QEMUs with replicas and a private network, under the limits of a stock Debian. They outlast
// a restart of the daemon and of libvirtd, are backed up, fail over after a power cut, and are drained from their next host.
func TestFullHost(t *testing.T) {
	useStockKernelLimits(t)
	ratios := []string{"--cpu-ratio", "500", "--memory-ratio", "10", "--disk-ratio", "500"}
	s := fullHost{harness.NewLongCluster(t, cloud.Options{Nodes: 3, Flags: ratios}, 40*time.Minute), *fullHostGuests}
	full, via := s.Nodes[1], s.Nodes[0]
	s.useUnitLimits()
	s.step("boot", func() { s.boot(full) })
	s.logIdleCost(full)
	s.step("restart of the daemon and libvirtd", func() {
		s.Must(full.Daemon.Stop(time.Minute))
		s.Must(full.Start(s.Ctx))
		s.Must(full.KillLibvirt(s.Ctx))
		s.Eventually("libvirtd runs again", harness.ActiveLimit, func() error { return full.StartLibvirt(s.Ctx) })
		s.useUnitLimits()
		s.awaitAll(nil, true)
	})
	s.step("backup", func() {
		s.Kilonova(via, "backup", "target", "add", "nas", "--dir", t.TempDir())
		s.Kilonova(via, "backup", "schedule", "create", "nightly", "--all-projects", "--schedule", "02:00", "--keep-last", "1", "--skip-freeze")
		s.Kilonova(via, "backup", "schedule", "run", "nightly")
		s.Eventually("all are backed up", 15*time.Minute, func() error {
			var list struct{ Backups []struct{ Status string } }
			err := s.Get(s.Ctx, via, "/cluster/v1/backups?all_projects=true&status=available", &list)
			if err == nil && len(list.Backups) != s.guests {
				err = fmt.Errorf("%d are", len(list.Backups))
			}
			return err
		})
	})
	s.step("failover", func() {
		s.Must(full.Host.PowerCut())
		s.awaitAll(full, false)
	})
	s.Must(full.PowerOn(s.Ctx))
	s.useUnitLimits()
	s.awaitAll(nil, true)
	s.step("drain", func() {
		s.Kilonova(via, "node", "drain", s.Nodes[2].Name())
		s.awaitAll(s.Nodes[2], true)
	})
}

func (s fullHost) step(name string, do func()) {
	began := time.Now()
	do()
	s.T.Logf("%s: %v", name, time.Since(began).Round(time.Second))
}

func (s fullHost) boot(on *cloud.Node) {
	via, sector := s.Nodes[0], make([]byte, 1<<20)
	copy(sector, "\xfa\xf4\xeb\xfd") // cli; hlt; jmp to the hlt
	copy(sector[510:], "\x55\xaa")
	out, err := via.KilonovaOutside(s.Ctx, "quota", "set", "admin", "--instances", "-1", "--cores", "-1", "--ram", "-1", "--ports", "-1",
		"--backup-gigabytes", "-1").CombinedOutput()
	if err != nil {
		s.T.Fatalf("lift the quota: %v: %s", err, out)
	}
	const flavor = "least"
	s.Must(s.Do(s.Ctx, via, cloud.Request{Method: http.MethodPost, Path: "/compute/v2.1/flavors",
		Body: harness.Object{"flavor": harness.Object{"id": flavor, "name": flavor, "vcpus": 1, "ram": 64, "disk": 1}}}, nil, http.StatusOK))
	var made struct{ ID string }
	s.Must(s.Do(s.Ctx, via, cloud.Request{Method: http.MethodPost, Path: "/image/v2/images",
		Body: harness.Object{"name": "halt", "disk_format": "raw", "container_format": "bare"}}, &made, http.StatusCreated))
	s.Must(s.Upload(via, made.ID, sector))
	network := s.NewPrivateNetwork("inside", "10.9.0.0/22")
	for i := range s.guests {
		s.CreateServer(via, harness.Object{
			"name": "guest-" + strconv.Itoa(i), "imageRef": made.ID, "flavorRef": flavor, "networks": []harness.Object{{"uuid": network.ID}},
			"availability_zone": "nova:" + on.Name(), "metadata": harness.Object{"kilonova:ha": "true", "kilonova:replicas": "2"},
		})
	}
	s.awaitAll(nil, true)
}

// awaitAll waits until each server has exactly one QEMU, on another node than one, and if asked a current replica.
func (s fullHost) awaitAll(notOn *cloud.Node, replicated bool) {
	s.T.Helper()
	s.Eventually("all guests run", 15*time.Minute, func() error {
		time.Sleep(time.Second)
		servers, err := s.Servers(s.Nodes[0])
		if err != nil {
			return err
		}
		for _, v := range servers {
			if v.Status == "ERROR" {
				s.T.Fatalf("a server is in error: %+v", v)
			} else if v.Status != "ACTIVE" || notOn != nil && v.Host == notOn.Name() {
				return fmt.Errorf("%s is %s on %s", v.ID, v.Status, v.Host)
			}
		}
		running := 0
		for _, n := range s.Nodes {
			qemus, _ := n.Host.QEMUs() // A host that is off has none.
			running += len(qemus)
		}
		if running != s.guests {
			return fmt.Errorf("%d QEMUs run", running)
		}
		for _, v := range servers {
			if !replicated {
				break
			} else if r, err := (&harness.Guest{Cluster: s.Cluster, Via: s.Nodes[0], Server: v}).ShowReplica(); err != nil {
				return err
			} else if r.State != "current" || notOn != nil && r.Node == notOn.Name() {
				return fmt.Errorf("the replica of %s is %+v", v.ID, r)
			}
		}
		return nil
	})
}

// logIdleCost logs the CPU time and the memory of a host's daemon and libvirtd.
func (s fullHost) logIdleCost(n *cloud.Node) {
	const span = 30 * time.Second
	time.Sleep(span)
	host, err := procfs.NewProc(n.Host.PID())
	s.Must(err)
	home, err := host.Namespaces()
	s.Must(err)
	used := func() (all map[string]procfs.ProcStat) {
		procs, err := procfs.AllProcs()
		s.Must(err)
		all = map[string]procfs.ProcStat{}
		for _, p := range procs {
			stat, _ := p.Stat() // It may have ended.
			if ns, _ := p.Namespaces(); ns["pid"] == home["pid"] && !strings.HasPrefix(stat.Comm, "qemu") {
				all[fmt.Sprint(stat.Comm, " ", p.PID)] = stat
			}
		}
		return all
	}
	before := used()
	time.Sleep(span)
	for name, now := range used() {
		if seconds := now.CPUTime() - before[name].CPUTime(); seconds > 0 {
			s.T.Logf("idle: %s uses %.1f %% of a core and %d MiB", name, 100*seconds/span.Seconds(), now.ResidentMemory()>>20)
		}
	}
}
