package node

import (
	"fmt"
	"net/http"
	"slices"
	"testing"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/testenv"
)

// The host of a standby's copy is drained, and the next one dies and later returns. The copy is fetched again each
// time, the former hosts delete theirs, and the server starts with its data.
func TestStandby_LeavesADrainedAndADeadHost(t *testing.T) {
	testenv.Slow(t)
	testenv.NeedPrograms(t, "qemu-img", "qemu-nbd")
	l := newLAN(t)
	r, data := l.restorer(l.first()), noise(2<<20)
	server, volume := r.serverWithVolume(data)
	b := r.save("server", server)
	s := r.secondSite(fmt.Sprintf(`"dir":%q`, r.target), 1)
	s.follow(server+" ready "+b, volume+" ready "+b)
	hosts := map[string]*running{"n3": l.join(3, s.at), "n4": l.join(4, s.at)}
	l.until("the second site has three voters", func() bool { return s.at.votersUp(3) })
	readyAwayFrom := func(former ...string) *running {
		return hosts[s.await(func(sb clusterapi.Standby) bool {
			return sb.Status == "ready" && len(sb.Members) == 2 && sb.Members[0].Host == sb.Members[1].Host && !slices.Contains(former, sb.Members[0].Host)
		}).Members[0].Host]
	}

	s.send("POST", "/cluster/v1/nodes/n2/drain", "", nil, 204)
	dead := readyAwayFrom("n2")
	l.until("the drain is complete", func() bool {
		nodes, err := s.at.nodes()
		return err == nil && nodes["n2"].Drain.Done() && s.at.diskAt(volume) == ""
	})

	l.must(dead.stop())
	l.until("the host is confirmed dead", func() bool {
		return s.at.ask(http.MethodPost, "/nodes/"+dead.cfg.Name+"/confirm-dead", map[string]any{}, nil) == nil
	})
	last := readyAwayFrom("n2", dead.cfg.Name)
	back := l.run(dead.cfg)
	l.until("the host has deleted its copy", func() bool { return back.diskAt(volume) == "" })

	s.activate("")
	s.becomes(server, "ACTIVE")
	s.at = last
	s.holds(volume, "in-use", data)
}
