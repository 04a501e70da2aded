package networks

import (
	"fmt"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/audit"
	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// migrationLoss is how much traffic a live migration may lose beyond the guest's own pause.
const migrationLoss = 100 * time.Millisecond

// moveTest has a guest with a floating IP that moves, and a peer on its network that stays on the
// last host. The mover's group admits only pings, SSH and its own services.
type moveTest struct {
	*site
	router      string
	mover, peer *server
	floating    string
}

func newMoveTest(s *site, more object) *moveTest {
	m := &moveTest{site: s}
	private := s.NewPrivateNetwork("private", "10.0.0.0/24")
	m.router = s.NewRouter("router", s.lan, private.Subnet)
	group := s.NewSecurityGroup("narrow", object{"protocol": "icmp"}, harness.TCPRule(22), harness.TCPRule(namePort), harness.TCPRule(echoPort))
	m.mover = s.create("mover", 0, s.port(private, "", group), more)
	m.peer = s.create("peer", 2, s.port(private, "", s.open), nil)
	m.floating = s.NewFloatingIP(s.lan, m.mover.port.ID).Floating
	s.await(m.mover, m.peer)
	m.reachable()
	return m
}

func (m *moveTest) reachable() {
	m.T.Helper()
	m.logsIn(m.floating, m.mover)
	m.peer.finds(m.mover.ip(), "mover")
}

// A guest moves between hosts and keeps its addresses. In a live migration it keeps its connections.
func TestMoves(t *testing.T) {
	m := newMoveTest(newSite(t, 3), nil)
	m.step("a live migration to an empty host keeps connections", func() { m.migrate(m.Nodes[1]) })
	m.step("a live migration to the peer's host keeps connections", func() { m.migrate(m.Nodes[2]) })
	m.step("a resize gives the NIC several queues, and its revert one", m.resize)
}

func (m *moveTest) migrate(to *cloud.Node) {
	const peerEvery = 20 * time.Millisecond
	from, before := m.Node(m.mover.Refresh().Host), m.mover.Report()
	idle, peerSpeaks := m.callOutside(m.mover), m.callPeer()
	stopBusy := m.keepBusy()
	stopped, resumed := m.watchQEMU(from, "STOP"), m.watchQEMU(to, "RESUME")
	stopPeer, outside := m.peer.startPing(m.mover.ip(), peerEvery), m.startPinger(m.floating)

	m.mover.Action("os-migrateLive", object{"host": to.Name(), "block_migration": "auto"})
	if m.mover.AwaitMigration(before); m.mover.Host != to.Name() {
		m.T.Fatalf("the guest is on %s: %s", m.mover.Host, m.mover.LastMessage())
	}
	m.awaitNoTap(from)

	lost, total := outside.stop(m.site)
	pauseBegan, pauseEnded := stopped(), resumed()
	pause, beyond := pauseEnded.Sub(pauseBegan), time.Duration(0)
	for _, at := range lost {
		if at.Before(pauseBegan) || at.After(pauseEnded) {
			beyond += pingEvery
		}
	}
	peerLost, peerTotal := stopPeer()
	m.T.Logf("the guest paused for %s; floating IP: %d of %d pings lost, %s of them outside the pause; peer: %d of %d lost",
		pause, len(lost), total, beyond, peerLost, peerTotal)
	if limit := harness.InTime(migrationLoss); beyond > limit || time.Duration(peerLost)*peerEvery > pause+limit {
		m.T.Errorf("more than %s of traffic was lost beyond the pause", limit)
	}
	m.Must(stopBusy())
	m.Must(echo(idle, "the outside speaks first"))
	peerSpeaks()
	m.mover.says("curl http://169.254.169.254/openstack/latest/meta_data.json", m.mover.ID)
}

// callPeer has the mover open a connection to the peer. The function that it returns has the peer
// speak on it, which only connection tracking lets through.
func (m *moveTest) callPeer() (speak func()) {
	m.peer.Command("killall -q tail; rm -f /tmp/say; touch /tmp/say; p=$(($$ % 1000 + 9000)); echo $p >/tmp/port; " +
		"(tail -f /tmp/say | nc -l -p $p) >/tmp/heard 2>&1 &")
	port := m.peer.Command("cat /tmp/port")
	m.peer.says("netstat -ltn", ":"+port)
	m.mover.Command(fmt.Sprintf("nc %s %s -e cat >/dev/null 2>&1 &", m.peer.ip(), port))
	say := func(text string) {
		m.peer.Command("echo " + text + " >>/tmp/say")
		m.peer.says("cat /tmp/heard", text)
	}
	say("before")
	return func() { say("after") }
}

// keepBusy exchanges data with the mover on one connection until stop is called.
func (m *moveTest) keepBusy() (stop func() error) {
	conn, err := m.Lab.Outside().Dial(net.JoinHostPort(m.floating, strconv.Itoa(echoPort)), changeLimit)
	m.Must(err)
	m.T.Cleanup(func() { conn.Close() })
	done, result := make(chan struct{}), make(chan error, 1)
	go func() {
		for n := 0; ; n++ {
			if err := echo(conn, strings.Repeat(strconv.Itoa(n)+" ", 500)); err != nil {
				result <- fmt.Errorf("exchange %d on the busy connection: %w", n, err)
				return
			}
			select {
			case <-time.After(50 * time.Millisecond):
			case <-done:
				result <- echo(conn, "the end")
				return
			}
		}
	}()
	return func() error {
		close(done)
		return <-result
	}
}

// watchQEMU records an event of the mover's QEMU on a node. The function that it returns gives
// QEMU's own time of the latest one.
func (m *moveTest) watchQEMU(n *cloud.Node, event string) (latest func() time.Time) {
	virsh, err := n.Host.Start("events", nil, "virsh", "qemu-monitor-event", "--loop", "--event", event)
	m.Must(err)
	m.T.Cleanup(func() { _ = virsh.Kill() })
	pattern := regexp.MustCompile(`event ` + event + ` at (\d+)\.(\d{6}) for domain \S*` + m.mover.ID)
	return func() time.Time {
		log, err := virsh.Log()
		m.Must(err)
		all := pattern.FindAllStringSubmatch(log, -1)
		if len(all) == 0 {
			m.T.Fatalf("QEMU on %s sent no %s: %s", n.Name(), event, log)
		}
		micros, err := strconv.ParseInt(all[len(all)-1][1]+all[len(all)-1][2], 10, 64)
		m.Must(err)
		return time.UnixMicro(micros)
	}
}

func (m *moveTest) resize() {
	var made struct{ Flavor struct{ ID string } }
	m.Must(m.Do(m.Ctx, m.Nodes[0], cloud.Request{Method: http.MethodPost, Path: "/compute/v2.1/flavors",
		Body: object{"flavor": object{"name": "queues", "ram": 160, "vcpus": 2, "disk": 1}}}, &made, http.StatusOK))
	m.Must(m.Do(m.Ctx, m.Nodes[0], cloud.Request{Method: http.MethodPost, Path: "/compute/v2.1/flavors/" + made.Flavor.ID + "/os-extra_specs",
		Body: object{"extra_specs": object{"hw:vif_multiqueue_enabled": "true"}}}, nil, http.StatusOK))
	for _, c := range []struct {
		action string
		body   any
		status string
		queues string
	}{{"resize", object{"flavorRef": made.Flavor.ID}, "VERIFY_RESIZE", "2"}, {"revertResize", nil, "ACTIVE", "1"}} {
		before := m.mover.Report()
		m.mover.Action(c.action, c.body)
		m.mover.AwaitStatus(c.status)
		m.mover.AwaitReport(func(now, before guest.Console) error { // A revert also reverts the disk.
			if now.ID == before.ID || now.ID != now.Last().ID || !now.Ready {
				return fmt.Errorf("boot %s counts", now.ID)
			}
			return nil
		}, before)
		m.mover.says("echo queues=$(ls /sys/class/net/eth0/queues | grep -c rx)", "queues="+c.queues)
		m.reachable()
	}
}

// The daemon at one end of a live migration is killed while memory is copied. Wherever the guest
// ends up, it keeps running and is reachable, and the other host keeps no device of it.
func TestMoves_SurviveAKilledDaemon(t *testing.T) {
	m := newMoveTest(newSite(t, 3, "--live-migration-mibps", "8"), nil)
	m.mover.Via = m.Nodes[2]
	for end, name := range []string{"source", "destination"} {
		m.step("the daemon at the "+name+" is killed", func() {
			ends := []*cloud.Node{m.Nodes[0], m.Nodes[1]}
			if m.mover.Refresh().Host != ends[0].Name() {
				slices.Reverse(ends)
			}
			idle, before := m.callOutside(m.mover), m.mover.Report()
			m.mover.Action("os-migrateLive", object{"host": ends[1].Name(), "block_migration": "auto"})
			m.mover.AwaitMigrating()
			m.Must(ends[end].Daemon.Kill())
			m.Must(ends[end].Start(m.Ctx))
			m.mover.AwaitMigration(before)
			m.T.Logf("the guest was on %s, and is on %s", ends[0].Name(), m.mover.Host)
			m.reachable()
			m.Must(echo(idle, "still connected"))
			for _, n := range ends {
				if n.Name() != m.mover.Host {
					m.awaitNoTap(n)
				}
			}
		})
	}
}

func (m *moveTest) awaitNoTap(n *cloud.Node) {
	m.T.Helper()
	m.Eventually(n.Name()+" has removed the guest's tap device", changeLimit, func() error {
		left, err := audit.NetworkObjects(n.Host)
		if slices.Contains(left, spec.TapName(m.mover.port.ID)) {
			return fmt.Errorf("it has %q", left)
		}
		return err
	})
}

// A host dies that has an HA guest. The guest is reached at its floating IP on another host, and
// the other guests keep their way out, whichever host had the router's gateway.
func TestFailover(t *testing.T) {
	s := newSite(t, 3, "--shared-dir", t.TempDir())
	root := harness.Root("image", s.ImageID(harness.GuestImage), true)
	root["volume_size"], root["volume_type"] = 1, "shared"
	m := newMoveTest(s, object{"imageRef": "", "block_device_mapping_v2": []harness.Disk{root}, "metadata": object{"kilonova:ha": "true"}})
	m.mover.AwaitProtected()
	m.peer.pings(lab.FarAddress)
	dead, before := m.Node(m.mover.Host), m.mover.Report()
	m.mover.Via, m.peer.Via = m.Nodes[2], m.Nodes[2]
	m.Must(dead.Host.PowerCut())
	m.Eventually("the guest runs elsewhere", harness.ActLimit, func() error {
		if v := m.mover.Refresh(); v.Host == dead.Name() || v.Status != "ACTIVE" {
			return fmt.Errorf("it is %s on %s", v.Status, v.Host)
		}
		return nil
	})
	m.mover.Reboots(before)
	m.reportsFailover(dead.Name())
	m.reachable()
	m.peer.pings(lab.FarAddress)

	m.Must(dead.PowerOn(m.Ctx))
	m.Must(dead.WaitReady(m.Ctx))
	m.Eventually("nothing of the guest is left on its former host", harness.ActLimit, func() error { return m.NoGuests(dead) })
	m.reachable()
	m.seenOutsideAs(m.peer, m.gatewayAddress(m.router, false))
}

// reportsFailover checks that the incident and the tasks tell of the restart on another host.
func (m *moveTest) reportsFailover(dead string) {
	var got struct{ Incidents []clusterapi.Incident }
	m.Must(m.Get(m.Ctx, m.Nodes[2], "/cluster/v1/incidents", &got))
	if i := got.Incidents; len(i) != 1 || i[0].Host != dead || len(i[0].Restarted) != 1 || i[0].Restarted[0].ID != m.mover.ID {
		m.T.Errorf("the incidents are %+v", i)
	}
	var list clusterapi.Tasks
	m.Must(m.Get(m.Ctx, m.Nodes[2], "/cluster/v1/tasks", &list))
	if !slices.ContainsFunc(list.Tasks, func(t clusterapi.Task) bool {
		return t.Object.ID == m.mover.ID && t.Action == "evacuate" && t.State == "succeeded"
	}) {
		m.T.Errorf("the tasks are %+v", list.Tasks)
	}
}
