package ha

import (
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/bmc/bmctest"
	"github.com/kilonova/kilonova/internal/testenv"
)

// An ipmi_sim switches the power of a host. A real HA guest's host loses power, and the guest
// fails over long before the lease would let it. The host is powered on, is cut off, and is powered off.
func TestBMC_FencesOverIPMI(t *testing.T) {
	testenv.OnlyLong(t)
	t.Parallel()
	small := harness.BuildSmall(t)
	s := harness.NewLongCluster(t, cloud.Options{Nodes: 3}, 20*time.Minute)
	s.CreateGuestResources(small)
	s.Must(s.SetLease(s.Ctx, s.Nodes[0], 12*time.Second, 3*time.Second, time.Minute))
	via, home := s.AwaitLeader(), s.AwaitFollower()
	own, foreign := startBMC(s, home), startBMC(s, via)
	set := func(b *bmctest.IPMI, password, want string, flags ...string) {
		cmd := via.KilonovaOutside(s.Ctx, append([]string{"node", "bmc", "set", home.Name(), b.Address, "--user", bmctest.User, "--password-file", "-"}, flags...)...)
		cmd.Stdin = strings.NewReader(password)
		if out, err := cmd.CombinedOutput(); (err == nil) != (want == "") || !strings.Contains(string(out), want) || strings.Contains(string(out), password) {
			t.Fatalf("want %q: %v: %s", want, err, out)
		}
	}
	l := s.BootGuest("fenced", home, "--property", "kilonova:ha=true", "--property", "kilonova:replicas=2")
	set(own, "mistyped", "refused the login")
	set(foreign, bmctest.Password, "system UUID of node "+via.Name())
	set(own, bmctest.Password, "")
	l.AwaitReplica("")
	l.AwaitProtected()
	before, qemus, began := l.Report(), l.WatchQEMUs(), time.Now()
	defer qemus.Close()
	s.Must(home.Host.PowerCut())
	l.AwaitFailover(home, 3*time.Second, began)
	awaitNode(s, via, home, "it was confirmed before its lease ended", func(n clusterapi.Node) bool {
		return n.Lost != nil && n.Lost.Confirmed && n.Lost.At.Sub(began) < 45*time.Second
	})
	before = l.Reboots(before)

	s.SetReplicaLease()
	if s.Kilonova(via, "node", "power-on", home.Name()); !home.Host.IsOn() {
		t.Fatal("the host is still off")
	}
	s.Must(home.PowerOn(s.Ctx))
	awaitNode(s, via, home, "the host is back", func(n clusterapi.Node) bool { return n.Lost == nil && n.BMC.Status == "on" })
	set(own, bmctest.Password, "", "--power-off", "always", "--delay", "1s")
	s.Must(own.Process.Signal(syscall.SIGSTOP))
	s.Must(home.Host.Unplug())
	awaitNode(s, via, home, "a silent BMC confirms nothing", func(n clusterapi.Node) bool {
		return n.Lost != nil && !n.Lost.Confirmed && n.BMC.Status == "unreachable"
	})
	if _, err := via.Kilonova(s.Ctx, "node", "bmc", "check", home.Name()); err == nil {
		t.Error("a silent BMC passes the check")
	}
	s.Must(own.Process.Signal(syscall.SIGCONT))
	awaitNode(s, via, home, "the host is fenced", func(n clusterapi.Node) bool { return n.Lost != nil && n.Lost.Confirmed })
	if home.Host.IsOn() {
		t.Error("the host is confirmed dead, and is on")
	}
	l.KeepsRunning(before)
	s.Must(qemus.Close())
	t.Log(s.Kilonova(via, "node", "bmc", "show", home.Name()))
	s.Kilonova(via, "node", "bmc", "unset", home.Name())
	hidesBMCPassword(s, via)
}

func startBMC(s *harness.Cluster, n *cloud.Node) *bmctest.IPMI {
	caps, err := n.Host.Run(s.Ctx, "virsh", "capabilities")
	s.Must(err)
	return bmctest.NewIPMI(s.T, n.Host, regexp.MustCompile(`<uuid>(.*)</uuid>`).FindStringSubmatch(caps)[1], s.Lab.MachineAddress())
}

func awaitNode(s *harness.Cluster, via, n *cloud.Node, what string, is func(clusterapi.Node) bool) {
	s.Eventually(what, 3*time.Minute, func() error {
		var out struct{ Node clusterapi.Node }
		if err := s.Get(s.Ctx, via, "/cluster/v1/nodes/"+n.Name(), &out); err != nil || is(out.Node) {
			return err
		}
		return errors.New("the node is " + out.Node.Status + ", and its BMC is " + out.Node.BMC.Status)
	})
}

func hidesBMCPassword(s *harness.Cluster, via *cloud.Node) {
	var events json.RawMessage
	s.Must(s.Do(s.Ctx, via, cloud.Request{Method: http.MethodGet, Path: "/cluster/v1/events?limit=1000"}, &events, http.StatusOK))
	text := string(events)
	for _, n := range s.Nodes {
		logs, err := filepath.Glob(filepath.Join(n.Host.LogDir(), "*"))
		s.Must(err)
		for _, name := range logs {
			data, err := os.ReadFile(name)
			s.Must(err)
			text += string(data)
		}
	}
	for word, want := range map[string]bool{
		"node.update_bmc": true, "node.bmc_failed": true, "node.powering_off": true, "node.confirmed_off": true,
		"powering off a silent host": true, bmctest.Password: false, "mistyped": false,
	} {
		if strings.Contains(text, word) != want {
			s.T.Errorf("%q in the events and logs: want %v", word, want)
		}
	}
}
