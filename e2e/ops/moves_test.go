package ops

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// A big guest that counts, in memory and on its disk, is moved in every way between three machines. At no time does it run twice, and it
// loses nothing. TestOperations_BrokenOff tells what becomes of moves when somebody dies meanwhile.
func TestMoves(t *testing.T) {
	t.Parallel()
	small := harness.BuildSmall(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 3, Flags: append([]string{"--live-migration-mibps", "48"}, harness.NamedCPU...)})
	s.CreateGuestResources(small)
	m := &harness.MovingServer{}
	s.Run("it boots", func(s *harness.Cluster) { bootMover(m, s, s.CreateBigGuest(small, "mover")) })
	s.Run("it is resized to another node, and goes back", func(s *harness.Cluster) { resizeAndRevert(m, s) })
	s.Run("it is migrated cold, and stays", func(s *harness.Cluster) { migrateAndConfirm(m, s) })
	s.Run("it is migrated live while it writes faster than the link", func(s *harness.Cluster) { migrateLive(m, s) })
	s.Run("its node is drained", func(s *harness.Cluster) { drain(m, s) })
}

// beganAnew waits until the guest counts on after another boot, from all that was on its disk.
func beganAnew(m *harness.MovingServer, s *harness.Cluster, before guest.Console) {
	s.T.Helper()
	m.Counts(s, func(now guest.Console) error {
		switch last := now.Last(); {
		case len(now.Alarms) > 0:
			return fmt.Errorf("the guest raised alarm: %v", now.Alarms)
		case last.ID == "":
			return errors.New("the guest has not booted")
		case last.ID == before.ID || last.ID != now.ID:
			return fmt.Errorf("boot %s counts as before", now.ID)
		case last.Found < before.Count:
			return fmt.Errorf("it found %d on its disk, and had counted to %d", last.Found, before.Count)
		}
		return nil
	})
}

func bootMover(m *harness.MovingServer, s *harness.Cluster, server harness.Object) {
	m.Server = s.BootBigGuest(server).Server
	for _, n := range s.Nodes {
		var how struct {
			Chosen struct {
				Node       string `json:"node_name"`
				Considered int
				Scores     []any
			}
		}
		s.Must(s.Do(s.Ctx, n, cloud.Request{Path: "/cluster/v1/instances/" + m.Server.ID + "/placement"}, &how, http.StatusOK))
		if p := how.Chosen; p.Node != m.Server.Host || p.Considered != len(s.Nodes) || len(p.Scores) == 0 {
			s.T.Errorf("%s says that the guest on %s was placed by %+v", n.Name(), m.Server.Host, p)
		}
	}
	s.WaitConsole(s.Nodes[1], m.Server.ID, `READY uuid=`+m.Server.ID, harness.BootLimit)
	m.Counts(s, func(now guest.Console) error {
		if now.Count < 5 {
			return fmt.Errorf("it has counted to %d", now.Count)
		}
		return nil
	})
}

func resizeAndRevert(m *harness.MovingServer, s *harness.Cluster) {
	from, before := m.Server.Host, m.Report(s)
	flavor := s.Flavor(harness.BiggerFlavor)
	m.Act(s, s.Nodes[1], "resize", map[string]any{"flavorRef": flavor})
	m.Settled(s, s.Nodes[2], "VERIFY_RESIZE")
	beganAnew(m, s, before)
	s.T.Logf("resized from %s to %s", from, m.Server.Host)
	hasDisk(m, s, 2)
	m.Act(s, s.Nodes[0], "revertResize", nil)
	m.Settled(s, s.Nodes[1], "ACTIVE")
	if m.Server.Host != from {
		s.T.Errorf("after the revert it is on %s, and was on %s", m.Server.Host, from)
	}
	beganAnew(m, s, before)
	hasDisk(m, s, 1)
}

// hasDisk waits until the guest tells that its disk has that size.
func hasDisk(m *harness.MovingServer, s *harness.Cluster, gib int64) {
	s.T.Helper()
	m.Counts(s, func(now guest.Console) error {
		if has := now.Devices["vda"].Bytes; has != gib<<30 {
			return fmt.Errorf("its disk has %d bytes, not %d GiB", has, gib)
		}
		return nil
	})
}

func migrateAndConfirm(m *harness.MovingServer, s *harness.Cluster) {
	from, before := m.Server.Host, m.Report(s)
	arrived := follow(m, s)
	began := time.Now()
	m.Act(s, s.Nodes[0], "migrate", map[string]any{"host": nil})
	m.Settled(s, s.Nodes[1], "VERIFY_RESIZE")
	if m.Server.Host == from {
		s.T.Errorf("it is still on %s", from)
	}
	s.T.Logf("the cold migration took %.1f s", time.Since(began).Seconds())
	beganAnew(m, s, before)
	arrived()
	m.Act(s, s.Nodes[2], "confirmResize", nil)
	m.Settled(s, s.Nodes[0], "ACTIVE")
	clean(m, s)
}

// follow listens to the guest where it is. The function that it returns, called after a move, puts that and what it tells now in a row: a guest that ran on at its old
// place while it ran at the new one, or whose last writes there are missing here, is an alarm in it.
func follow(m *harness.MovingServer, s *harness.Cluster) (arrived func()) {
	s.T.Helper()
	old, err := os.Open(consoleFile((&harness.Guest{Cluster: s, Server: m.Server, Via: s.Node(m.Server.Host)})))
	s.Must(err)
	return func() {
		s.T.Helper()
		defer old.Close()
		before, err := io.ReadAll(old)
		s.Must(err)
		after, err := s.Console(s.Node(m.Server.Host), m.Server.ID)
		s.Must(err)
		if c := guest.ReadConsole(string(before) + "\n" + after); len(c.Alarms) > 0 {
			s.T.Errorf("the guest raised alarm: %q", c.Alarms)
		}
	}
}

// clean waits until nothing of the guest is left where it is not.
func clean(m *harness.MovingServer, s *harness.Cluster) {
	s.T.Helper()
	for _, n := range s.Nodes {
		if n.Name() == m.Server.Host {
			continue
		}
		s.Eventually("nothing is left on "+n.Name(), harness.ActiveLimit, func() error { return s.NoGuests(n) })
	}
}

func migrateLive(m *harness.MovingServer, s *harness.Cluster) {
	stop := (&harness.Guest{Cluster: s, Server: m.Server, Via: s.Nodes[0]}).KeepRewriting()
	defer stop()
	from, before := m.Server.Host, m.Report(s)
	arrived := follow(m, s)
	began := time.Now()
	m.Act(s, s.Other(from), "os-migrateLive", map[string]any{"host": nil, "block_migration": "auto"})
	m.Settled(s, s.Nodes[1], "ACTIVE")
	log, err := s.Node(from).Daemon.Log()
	s.Must(err)
	s.T.Logf("the live migration took %.1f s, and throttled the guest %d times", time.Since(began).Seconds(), strings.Count(log, "throttling its writes"))
	if m.Server.Host == from {
		s.T.Errorf("it is still on %s", from)
	}
	m.KeepsRunning(s, before)
	arrived()
	clean(m, s)
}

// drain empties the node of the guest, which goes on, and of another one that is off, which stays off.
func drain(m *harness.MovingServer, s *harness.Cluster) {
	from, before := m.Server.Host, m.Report(s)
	sleeper := s.BootPlain(s.Nodes[0], "sleeper", from)
	s.WaitConsole(s.Nodes[0], sleeper.ID, `READY uuid=`+sleeper.ID, harness.BootLimit)
	s.Must(s.Do(s.Ctx, s.Nodes[1], harness.ActionRequest(sleeper.ID, "os-stop", nil), nil, http.StatusAccepted))
	s.WaitStatus(s.Nodes[1], sleeper.ID, "SHUTOFF", harness.MoveLimit)
	arrived := follow(m, s)
	said := s.Kilonova(s.Other(from), "node", "drain", from)
	if !strings.Contains(said, from+" is empty") {
		s.T.Errorf("node drain says %q", said)
	}
	m.Settled(s, s.Nodes[2], "ACTIVE")
	off, err := s.Show(s.Nodes[2], sleeper.ID)
	s.Must(err)
	if m.Server.Host == from || off.Host == from || off.Status != "SHUTOFF" {
		s.T.Errorf("drained was %s; the guest is on %s, the one that is off is %s on %s", from, m.Server.Host, off.Status, off.Host)
	}
	m.KeepsRunning(s, before)
	arrived()
	s.Eventually("nothing is left on "+from, harness.ActiveLimit, func() error { return s.NoGuests(s.Node(from)) })
}
