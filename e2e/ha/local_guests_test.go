package ha

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// Two of three nodes are gone, and the third's daemon restarts. Root reaches an ordinary guest and shuts
// it down, and powers off a frozen one. After another restart the quorum returns, and both stay off.
func TestLocalGuests(t *testing.T) {
	t.Parallel()
	small := harness.BuildSmall(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 3})
	s.CreateGuestResources(small)
	s.SetReplicaLease()
	n := s.Nodes[0]
	plain := s.BootGuest("plain", n)
	precious := s.BootGuest("precious", n, "--property", "kilonova:ha=true", "--property", "kilonova:replicas=2")
	precious.AwaitReplica("")
	precious.AwaitProtected()
	s.AwaitFaultTolerance()
	lists := func(pattern string) {
		s.Eventually("the list has "+pattern, harness.MemberLimit, func() error {
			if out, err := n.Kilonova(s.Ctx, "node", "guest", "list"); !regexp.MustCompile(pattern).MatchString(out) {
				return fmt.Errorf("it is %s (%v)", out, err)
			}
			return nil
		})
	}
	restart := func() {
		s.Must(n.Daemon.Kill())
		s.Must(n.StartDaemon())
	}
	for _, other := range s.Nodes[1:] {
		s.Must(other.Daemon.Kill())
	}
	lists(`precious .* frozen`)
	restart()
	lists(`plain .* running .*\n.*precious .* frozen`)
	t.Log("\n" + s.Kilonova(n, "node", "guest", "list"))
	opensConsoles(s, n, "plain")
	s.Kilonova(n, "node", "guest", "stop", "plain")
	if out, err := n.Kilonova(s.Ctx, "node", "guest", "stop", "precious"); err == nil || !strings.Contains(out+err.Error(), "--force") {
		t.Errorf("shutting down a frozen guest: %s (%v)", out, err)
	}
	for name, want := range map[string]string{"plain": "KILONOVA-GUEST POWEROFF", "precious": "count "} {
		if log := s.Kilonova(n, "node", "guest", "console-log", name, "--lines", "20"); !strings.Contains(log, want) {
			t.Errorf("the console log of %s is %s", name, log)
		}
	}
	s.Kilonova(n, "node", "guest", "stop", "precious", "--force")
	restart()
	lists(`plain .* off .*\n.*precious .* off`)

	for _, other := range s.Nodes[1:] {
		s.Must(other.StartDaemon())
	}
	s.Must(plain.Via.WaitReady(s.Ctx))
	for _, g := range []*harness.Guest{plain, precious} {
		s.WaitStatus(g.Via, g.ID, "SHUTOFF", harness.MemberLimit)
		if on := g.Hosts(); len(on) > 0 {
			t.Errorf("%s runs on %v", g.Name, on)
		}
	}
	if events := s.Kilonova(n, "events", "-o", "json"); strings.Count(events, "server.stopped_on_host") != 2 || strings.Contains(events, "crash") {
		t.Errorf("the events are %s", events)
	}
	before := precious.Report()
	precious.Action("os-start", nil)
	precious.Reboots(before)
}

// opensConsoles runs a command on a guest's serial console, and connects to its VNC server.
func opensConsoles(s *harness.Cluster, n *cloud.Node, name string) {
	dir, err := n.Host.Path(n.Host.DataDir())
	s.Must(err)
	until := func(pattern, flag string, then func(match string)) {
		ctx, cancel := context.WithTimeout(s.Ctx, time.Minute)
		cmd := n.KilonovaOutside(ctx, "node", "guest", "console", name, flag, "--data-dir", dir)
		out, err := cmd.StdoutPipe()
		s.Must(err)
		cmd.Stdin, cmd.Stderr = strings.NewReader("do sum expr 40 + 2\n"), cmd.Stdout
		cmd.Env = append(cmd.Env, "TMPDIR="+s.T.TempDir())
		s.Must(cmd.Start())
		defer func() { cancel(); _ = cmd.Wait() }() // It is killed.
		last := ""
		for lines := bufio.NewScanner(out); lines.Scan(); {
			last = lines.Text()
			if match := regexp.MustCompile(pattern).FindString(last); match != "" {
				then(match)
				return
			}
		}
		s.T.Errorf("the console ended without %q, after %q", pattern, last)
	}
	until("SAID sum 42", "--vnc=false", func(string) {})
	until(`/\S+/vnc`, "--vnc", func(path string) {
		conn, err := net.Dial("unix", path)
		s.Must(err)
		defer conn.Close()
		if greeting, err := bufio.NewReader(conn).ReadString('\n'); !strings.HasPrefix(greeting, "RFB ") {
			s.T.Errorf("the VNC server said %q (%v)", greeting, err)
		}
	})
}
