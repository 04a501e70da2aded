package defaults

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/e2e/internal/lab"
)

// A host's management cable is cut, and its guest runs on. Nova's request is refused until the host is confirmed dead,
// and the command line also after that. Nova's request then rebuilds the server, and when the host returns, the operator
// gets the former disk back.
func TestEvacuation_RunsNoGuestTwiceAndLosesNoDisk(t *testing.T) {
	small := harness.BuildSmall(t)
	s := newCluster(t)
	s.CreateGuestResources(small)
	s.AwaitFaultTolerance()
	via, home := s.Nodes[0], s.Nodes[2]
	g := s.AwaitGuest(via, s.BootPlain(via, "web", home.Name()))
	run := func(line string) string { t.Helper(); return s.Kilonova(via, strings.Fields(line)...) }
	eventually := func(line, want string) {
		t.Helper()
		s.Eventually(fmt.Sprintf("%q says %q", line, want), changeLimit, func() error {
			if said := fmt.Sprint(via.Kilonova(s.Ctx, strings.Fields(line)...)); !strings.Contains(said, want) {
				return fmt.Errorf("it says %s", said)
			}
			return nil
		})
	}
	run("backup target add disk --dir " + t.TempDir())
	run("backup create --server web")
	before := g.KeepsRunning(g.Report())

	s.Must(s.Lab.CutLink(s.Ctx, lab.ManagementLink, home.Host))
	s.Eventually("Nova's request is refused for the guest that may still run", changeLimit, func() error {
		a, err := g.TryAction("evacuate", object{})
		if err == nil && a.Status == http.StatusOK {
			t.Fatalf("the server was evacuated while its guest runs on %v", g.Hosts())
		}
		if err != nil || !strings.Contains(string(a.Body), "would then run twice") {
			return fmt.Errorf("the answer is %s (%v)", a.Body, err)
		}
		return nil
	})

	s.Must(home.Host.PowerCut())
	s.Must(s.Lab.Heal(s.Ctx))
	eventually("node confirm-dead "+home.Name()+" --yes", "is declared dead")
	eventually("server evacuate web", "kilonova node replace "+home.Name())
	g.Action("evacuate", object{})
	s.Eventually("the server runs elsewhere", harness.ActLimit, func() error {
		if v := g.Refresh(); v.Host == home.Name() || v.Status != "ACTIVE" || v.TaskState != "" {
			return fmt.Errorf("it is %s (%s) on %s: %s", v.Status, v.TaskState, v.Host, v.Fault.Message)
		}
		return nil
	})
	eventually("backup list", "pinned")

	s.Must(home.PowerOn(s.Ctx))
	s.Must(home.WaitReady(s.Ctx))
	g.NothingElsewhere()
	run("server stop web --wait")
	run("server recover web --from " + home.Name() + " --wait")
	s.Eventually("the guest finds its former disk", harness.BootLimit, func() error {
		now, err := g.ReadConsole()
		if err != nil || g.Refresh().Host != home.Name() || now.Last().Found < before.Count {
			return fmt.Errorf("on %s it found the count %d, want at least %d (%v)", g.Host, now.Last().Found, before.Count, err)
		}
		return nil
	})
}
