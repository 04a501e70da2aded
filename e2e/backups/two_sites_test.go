package backups

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// Two clusters of three hosts are paired with one command, and meet a disaster, a mistaken activation and ransomware.
func TestTwoSites_OnDirectories(t *testing.T) {
	first, second := startSites(t, 3)
	bootWriter(first)
	tryTwoSites(first, second, "--dir", first.target, "--reverse-dir", second.target)
}

// The same with a bucket that has Object Lock. The labs share no network, so each reaches it at an address of its own.
func TestTwoSites_OnSeaweedFS(t *testing.T) {
	first, second := startSites(t, 3)
	bucket := startSeaweedFS(first.Cluster)
	bootWriter(first)
	behind, err := url.Parse(strings.TrimSuffix(bucket.flags[1], "/vault/site"))
	first.Must(err)
	flags := map[*site]func(owner *site) []string{}
	for _, s := range []*site{first, second} {
		listener, err := net.Listen("tcp", s.Lab.MachineAddress()+":0")
		s.Must(err)
		server := &http.Server{Handler: httputil.NewSingleHostReverseProxy(behind)}
		go server.Serve(listener)
		t.Cleanup(func() { server.Close() })
		flags[s] = func(owner *site) []string {
			return slices.Concat([]string{"target", "add", owner.name, "--s3", fmt.Sprintf("http://%s/vault/%s", listener.Addr(), owner.name)}, bucket.flags[2:])
		}
	}
	for _, pair := range [][2]*site{{first, second}, {second, first}} {
		writer, reader := pair[0], pair[1]
		writer.addTarget(append(flags[writer](writer), "--object-lock")...)
		backupCommand(reader.Cluster, nil, append(flags[reader](writer), "--read-only", "--recovery-key-file", writer.keyFile)...)
	}
	tryTwoSites(first, second)
}

func tryTwoSites(first, second *site, pairing ...string) {
	first.Kilonova(first.Via, "cluster", "settings", "--cold-start-wait", "0s")
	first.must("server", "set", first.ID, "--ha")
	first.AwaitReplica("")
	second.Server, second.volume = first.Server, first.volume
	pairing = append([]string{"create", "admin", "--from", "first", "--as", "shop", "--yes"}, pairing...)
	second.command(pairing...)
	if out, err := second.try(pairing...); err != nil || !strings.Contains(out, "Nothing was changed") {
		first.T.Fatalf("a second pairing says %v: %s", err, out)
	}
	if out, _ := second.kilonova("status"); strings.Contains(out, "writer") { // The new cluster has other problems.
		first.T.Errorf("the standby's server raises an alarm: %s", out)
	}
	second.must("server", "scrub", second.ID, "--wait")
	loseAndReturn(first, second)
	activateByMistake(first, second)
	stepBackBeforeRansomware(first, second)
}

// must runs a command of the site's administrator that must succeed.
func (s *site) must(args ...string) {
	s.T.Helper()
	if out, err := s.kilonova(args...); err != nil {
		s.T.Fatalf("%s: %v: %s", strings.Join(args, " "), err, out)
	}
}

func (s *site) guests() (n int) {
	for _, node := range s.Nodes {
		qemus, _ := node.Host.QEMUs() // A host that is off has none.
		n += len(qemus)
	}
	return n
}

// checkRunsAlone checks that the writer runs only here, with the records up to one step, which it returns.
func (s *site) checkRunsAlone(other *site) int {
	s.T.Helper()
	s.Guest = awaitGuest(s.Cluster, s.ID)
	before := s.Report() // The console may still end with an earlier boot at this site.
	s.Eventually("the guest counts", harness.BootLimit, func() error {
		if now := s.Report(); !now.Ready || now.ID != now.Last().ID || now.ID == before.ID && now.Count == before.Count {
			return fmt.Errorf("it is at %d in boot %s", now.Count, now.ID)
		}
		return nil
	})
	s.Eventually("one guest runs", harness.ActLimit, func() error {
		if here, there := s.guests(), other.guests(); here != 1 || there != 0 {
			return fmt.Errorf("%s has %d, and %s has %d", s.name, here, other.name, there)
		}
		return nil
	})
	return s.checkOneMoment(s.disksOf(s.Guest))
}

// stopWriting returns the guest's last step.
func (s *site) stopWriting() int {
	s.awaitWrites()
	s.Command("kill $(ps | awk '/[w]riter/ {print $1}'); sleep 1")
	return s.checkOneMoment(s.disksOf(s.Guest))
}

// keepOnlyTheOthersData makes the site's own server the standby of the other site.
func (s *site) keepOnlyTheOthersData(other *site) {
	s.command("create", s.project, "--from", other.name, "--overwrite", "--yes")
	s.awaitCopy(nil)
}

// loseAndReturn cuts the first site's power. It returns without the writer's host, and before the second site has
// finished a backup. It must neither start the writer nor fail it over, and later gets it back with every record.
func loseAndReturn(first, second *site) {
	saved := first.save()
	second.awaitStandby("the standby has the backup", func(sb clusterapi.Standby) bool {
		return sb.Members[0].Status == "ready" && !sb.Members[0].DataAt.Before(time.Now().Add(-time.Minute))
	})
	host := first.Node(first.Refresh().Host)
	for _, n := range first.Nodes {
		first.Must(n.Host.PowerCut())
	}
	release := second.points.Hold(second.Cluster, "backups/take/started", second.Guest)
	second.command("activate", "shop", "--yes")
	step := second.checkRunsAlone(first)
	if step < saved.requestedAt {
		first.T.Fatalf("the activated guest has step %d, and the last backup %d", step, saved.requestedAt)
	}
	second.continueWriting(step)

	others := slices.DeleteFunc(slices.Clone(first.Nodes), func(n *cloud.Node) bool { return n == host })
	for _, returning := range [][]*cloud.Node{others, {host}} {
		for _, n := range returning {
			first.Must(n.PowerOn(first.Ctx))
		}
		for end := time.Now().Add(45 * time.Second); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
			if first.guests() > 0 {
				first.T.Fatal("the first site has started the writer")
			}
		}
	}
	first.checkOff("taken it over")
	if out, err := first.kilonova("status"); err == nil || !strings.Contains(out, "taken over") {
		first.T.Errorf("the first site's status says %v: %s", err, out)
	}
	release()
	first.keepOnlyTheOthersData(second)
	want := second.stopWriting()
	first.command("switch", "admin", "--from", "second", "--yes")
	if got := first.checkRunsAlone(second); got != want {
		first.T.Fatalf("after the failback the guest has step %d, want %d", got, want)
	}
	first.continueWriting(want)
}

// activateByMistake activates the standby while the first site runs. That site takes its server back with every record.
func activateByMistake(first, second *site) {
	second.awaitCopy(nil)
	want := first.stopWriting()
	second.command("activate", "shop", "--yes", "--now")
	second.continueWriting(second.checkRunsAlone(first))
	first.checkOff("taken it over")
	first.command("reclaim", "admin", "--yes")
	if got := first.checkRunsAlone(second); got != want {
		first.T.Fatalf("after the reclaim the guest has step %d, want %d", got, want)
	}
	second.checkOff("taken it over")
	first.continueWriting(want)
	second.keepOnlyTheOthersData(first)
}

// stepBackBeforeRansomware overwrites the guest's data, which reaches the standby. An earlier backup is activated.
func stepBackBeforeRansomware(first, second *site) {
	want := first.stopWriting()
	first.await(first.request(), "available")
	time.Sleep(2 * time.Second) // The flag takes whole seconds.
	before := time.Now().Add(-time.Second)
	first.Command("dd if=/dev/urandom of=/dev/vdb bs=1M count=32 conv=notrunc,fsync")
	encrypted := time.Now()
	first.await(first.request(), "available")
	second.awaitStandby("the standby has the encrypted data", func(sb clusterapi.Standby) bool {
		return sb.Members[0].Status == "ready" && !sb.Members[0].DataAt.Before(encrypted.Truncate(time.Second))
	})
	if out, err := second.try("activate", "shop", "--yes", "--before", "2020-01-01"); err == nil {
		first.T.Fatalf("an activation without a backup succeeds: %s", out)
	}
	second.command("activate", "shop", "--yes", "--before", before.Format(time.RFC3339))
	if got := second.checkRunsAlone(first); got != want {
		first.T.Fatalf("after the step back the guest has step %d, want %d", got, want)
	}
	first.checkOff("taken it over")
}
