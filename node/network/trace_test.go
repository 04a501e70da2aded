package network

import (
	"context"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/hostnet"
	"github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/httpapi/network/trace"
	"github.com/kilonova/kilonova/internal/testenv"
)

var traceSeeds = flag.Uint64("trace-seeds", 20, "how many sites TestTrace_AgreesWithTheKernel builds, from KILONOVA_SEED on")

// Four hosts build a random site in the kernel, with namespaces as guests. Every guest then calls
// every address, and the trace must have predicted the outcome and the source that the receiver saw.
func TestTrace_AgreesWithTheKernel(t *testing.T) {
	testenv.Slow(t)
	testenv.NeedPrograms(t, "haproxy")
	first, _ := strconv.ParseUint(os.Getenv("KILONOVA_SEED"), 10, 64)
	for i := range *traceSeeds {
		seed := max(first, 1) + i
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			k := buildSite(newRandomSite(newTestCluster(t), seed))
			questions, verdicts := k.questions(), map[trace.Verdict]int{}
			for k.hasMonitors() && k.healthChanges() { // The first checks end.
			}
			// On a busy machine a check can end later, or fail by chance.
			wrong := k.ask(questions)
			for round := 0; len(wrong) > 0 && round < 5 && k.healthChanges(); round++ {
				wrong = k.ask(slices.Collect(maps.Keys(wrong)))
			}
			for _, q := range questions {
				verdicts[trace.Follow(k.state.View(), *q).Verdict]++
			}
			t.Log(verdicts)
			for _, text := range slices.Sorted(maps.Values(wrong))[:min(len(wrong), 10)] {
				t.Errorf("one of %d wrong answers: %s", len(wrong), text)
			}
		})
	}
}

// kernelSite is a randomSite in the kernel.
type kernelSite struct {
	*randomSite
	servers map[cluster.InstanceID]*netns.Namespace

	arrived sync.Map // the datagrams that the outside has received

	mu     sync.Mutex
	failed map[string][]string // the members that the hosts have reported, by load balancer
}

// outside is an address beyond the external network's router.
var outside = hostnettest.Upstream.Addr()

func buildSite(s *randomSite) *kernelSite {
	t, view, lab := s.t, s.state.View(), hostnettest.New(s.t)
	k := &kernelSite{randomSite: s, servers: map[cluster.InstanceID]*netns.Namespace{}, failed: map[string][]string{}}
	hostnettest.Configure(t, lab.Outside, "eth0", netip.MustParsePrefix("203.0.113.1/24"))
	k.serveUDP(lab.Outside, outside, plainPort, "outside")
	for _, node := range nodes {
		host := lab.AddHost()
		k.startHost(node, host)
		for in := range view.InstancesOn(node) {
			ns, hasDefault := lab.Namespace(), false
			// A guest that asked for a neighbor under another NIC's address would be dropped, and its
			// other connections would wait for that answer.
			hostnettest.Must(t, ns.Sysctl("ipv4/conf/all/arp_announce=2"))
			k.servers[in.ID] = ns
			for i, port := range view.PortsWithSubports(in) {
				subnet, _ := view.Subnet(port.FixedIPs[0].Subnet)
				address := prefixesOf(view, port)[0]
				host.AddNIC(ns, fmt.Sprint("eth", i), string(port.ID), address)
				if subnet.Gateway != "" && !hasDefault {
					hostnettest.DefaultRoute(t, ns, parseAddress(subnet.Gateway))
					hasDefault = true
				}
				k.serveUDP(ns, address.Addr(), plainPort, in.ID)
				k.serveUDP(ns, address.Addr(), httpPort, in.ID)
			}
			k.serveTCP(ns, plainPort, in.ID)
			k.serveTCP(ns, httpPort, in.ID)
		}
	}
	return k
}

// startHost applies a node's plan, and removes it when the test ends.
func (k *kernelSite) startHost(node cluster.NodeID, on *hostnettest.Host) {
	t, plan, path := k.t, k.plans[node], k.t.TempDir()
	var dir *netns.Dir
	hostnettest.Must(t, on.Dir.Host().Do(func() (err error) { dir, err = netns.OpenDir(path); return err }))
	var applied sync.Map
	host := hostnet.New(hostnet.Config{
		Dir: dir, Tunnel: on.Tunnel, GuestVeths: true, Log: slog.New(slog.DiscardHandler),
		Confirm:        func(context.Context, string, string) (uint64, bool, error) { return 1, true, nil },
		UplinksChanged: func() {}, AnswersOthers: func(string) bool { return true },
		ReportFault: func(id string, _ uint64, err error) { applied.Store(id, err) },
		ReportHealth: func(id string, down []string) {
			k.mu.Lock()
			defer k.mu.Unlock()
			k.failed[id] = down
		},
	})
	var none spec.Changes
	for id := range plan.Networks {
		none.SetNetwork(id, nil)
	}
	for id := range plan.Routers {
		none.SetRouter(id, nil)
	}
	for id := range plan.Balancers {
		none.SetBalancer(id, nil)
	}
	t.Cleanup(func() {
		defer host.Close()
		host.Set(none, 2)
		hostnettest.Must(t, host.Sync(context.Background()))
	})
	host.Set(*plan, 1)
	hostnettest.Must(t, host.Sync(t.Context()))
	for id := range plan.Balancers {
		var fault any
		if !waitFor(hostnettest.Timeout, func() (ok bool) { fault, ok = applied.Load(id); return ok }) || fault != nil {
			t.Fatalf("load balancer %s was not applied: %v %v", id, fault, host.Problems())
		}
	}
	if problems := host.Problems(); len(problems) > 0 {
		t.Fatal(problems)
	}
}

func waitFor(limit time.Duration, done func() bool) bool {
	for end := time.Now().Add(limit); !done(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}

// commitHealth stores what the hosts have reported, and tells whether that has changed anything.
func (k *kernelSite) commitHealth() (changed bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for b := range k.state.View().LoadBalancers() {
		if failed := k.failed[string(b.ID)]; !slices.Equal(failed, b.Failed) {
			k.do(&cluster.ReportMemberHealth{ID: b.ID, Node: b.Node, Failed: failed})
			changed = true
		}
	}
	return changed
}

func (k *kernelSite) hasMonitors() bool {
	return slices.ContainsFunc(slices.Collect(k.state.View().LoadBalancers()), func(b *cluster.LoadBalancer) bool { return len(b.Monitors) > 0 })
}

// healthChanges waits for longer than a health check takes.
func (k *kernelSite) healthChanges() bool { return waitFor(3*time.Second, k.commitHealth) }

// greeting is what a guest answers, as an HTTP response: its name and the address that it sees.
func greeting(name cluster.InstanceID, client net.Addr) []byte {
	body := fmt.Sprint(name, " ", netip.MustParseAddrPort(client.String()).Addr().Unmap())
	return fmt.Appendf(nil, "HTTP/1.0 200 OK\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
}

func (k *kernelSite) serveTCP(ns *netns.Namespace, port uint16, name cluster.InstanceID) {
	listener := hostnettest.Listen(k.t, ns, port)
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				conn.SetDeadline(time.Now().Add(answerTimeout))
				conn.Read(make([]byte, 512))
				conn.Write(greeting(name, conn.RemoteAddr()))
			}()
		}
	}()
}

func (k *kernelSite) serveUDP(ns *netns.Namespace, address netip.Addr, port uint16, name cluster.InstanceID) {
	var conn *net.UDPConn
	hostnettest.Must(k.t, ns.Do(func() (err error) {
		conn, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(address, port)))
		return err
	}))
	k.t.Cleanup(func() { conn.Close() })
	go func() {
		for data := make([]byte, 512); ; {
			n, client, err := conn.ReadFrom(data)
			if err != nil {
				return
			}
			if address == outside {
				k.arrived.Store(string(data[:n]), true)
			}
			conn.WriteTo(greeting(name, client), client)
		}
	}()
}

// questions has every server call the outside, an unused address and every port.
func (k *kernelSite) questions() (all []*trace.Request) {
	view := k.state.View()
	for _, id := range slices.Sorted(maps.Keys(k.servers)) {
		from, _ := view.Instance(id)
		add := func(to netip.Addr, protocol, port int, target *cluster.Port) {
			all = append(all, &trace.Request{From: from, To: to, Protocol: protocol, Port: port, Target: target, Project: project, Admin: true})
		}
		add(outside, trace.UDP, plainPort, nil)
		add(addressIn(pick(k.randomSite, k.subnets...), 100), trace.ICMP, 0, nil)
		for n := range view.Networks() {
			for port := range view.PortsOf(n.ID) {
				to := addressesOf(port)[0]
				var target *cluster.Port
				if _, isGuest := view.InstanceBehind(port); isGuest && k.chance(50) {
					target = port
				}
				add(to, trace.ICMP, 0, nil)
				if _, isRouter := view.RouterOfPort(port); !isRouter {
					add(to, trace.TCP, plainPort, target)
					add(to, trace.TCP, httpPort, target)
					add(to, trace.UDP, plainPort, target)
				}
			}
		}
	}
	return all
}

// ask compares the traces of questions with real connections, and describes those that differ.
func (k *kernelSite) ask(questions []*trace.Request) map[*trace.Request]string {
	k.commitHealth()
	view, wrong, slots := k.state.View(), map[*trace.Request]string{}, make(chan struct{}, 64)
	var mu sync.Mutex
	var calls sync.WaitGroup
	for _, q := range questions {
		slots <- struct{}{}
		calls.Go(func() {
			defer func() { <-slots }()
			result := trace.Follow(view, *q)
			if difference := k.compare(q, result); difference != "" {
				mu.Lock()
				defer mu.Unlock()
				wrong[q] = fmt.Sprintf("%s to %s, protocol %d, port %d: %s, but the trace says %s:\n%s\n%s",
					q.From.ID, q.To, q.Protocol, q.Port, difference, result.Verdict, strings.Join(result.Steps, "\n"), result.Reason)
			}
		})
	}
	calls.Wait()
	return wrong
}

// answerTimeout is how long to wait for an answer that the trace has promised.
const answerTimeout = 5 * time.Second

// reachedMember matches the step for a member that answers. Nothing answers a packet that leaves.
var reachedMember = regexp.MustCompile(`^Member \S+ Server \S+ receives the packet from \S+$`)

// compare returns what real connections do, if that is not what a trace says.
func (k *kernelSite) compare(q *trace.Request, result trace.Result) string {
	tries := 1
	if slices.ContainsFunc(result.Steps, func(step string) bool { return strings.HasPrefix(step, "Member") }) {
		tries = 6 // a whole round of the heaviest pool
	}
	switch {
	case result.Verdict != trace.Delivered && result.Verdict != trace.Dropped && slices.ContainsFunc(result.Steps, reachedMember.MatchString):
		// HAProxy tries the next member if one refuses, so its clients may see no failure.
		for worked, failed, try := false, q.Port == httpPort, 0; !worked || !failed; try++ {
			if try == 100 {
				return fmt.Sprintf("a connection worked: %t, and one failed: %t", worked, failed)
			}
			answer := k.call(q, 2*hostnettest.Silence)
			worked, failed = worked || answer != "", failed || answer == ""
		}
	case result.Verdict == trace.Delivered || result.Verdict == trace.Leaves && q.To == outside:
		for range tries {
			answer := k.call(q, answerTimeout)
			if answer == "" {
				return "there is no answer"
			}
			name, source, named := strings.Cut(answer, " ")
			told := strings.Join(append(result.Steps, result.Reason), "\n")
			if named && len(result.Steps) > 0 && !strings.Contains(told, fmt.Sprintf("Server %q receives the packet from %s.", name, source)) {
				return fmt.Sprintf("%s receives it from %s", name, source)
			}
		}
	default:
		for range tries {
			if answer := k.call(q, hostnettest.Silence); answer != "" {
				return "the answer is " + answer
			}
		}
	}
	return ""
}

// call makes one connection, and returns its answer or "". That of another server than the target
// does not count. The outside has no route to private addresses, so an arrival there is enough.
func (k *kernelSite) call(q *trace.Request, timeout time.Duration) string {
	from, end := k.servers[q.From.ID], time.Now().Add(timeout)
	if q.Protocol == trace.ICMP {
		if sender, _ := hostnettest.PingSender(from, q.To, 56, timeout); sender != q.To {
			return ""
		}
		return "pong"
	}
	network := map[int]string{trace.TCP: "tcp", trace.UDP: "udp"}[q.Protocol]
	var conn net.Conn
	if from.Do(func() (err error) {
		conn, err = net.DialTimeout(network, netip.AddrPortFrom(q.To, uint16(q.Port)).String(), timeout)
		return err
	}) != nil {
		return ""
	}
	defer conn.Close()
	request, data := fmt.Sprintf("GET /%s HTTP/1.0\r\n\r\n", q.From.ID), make([]byte, 512)
	n := 0
	if network == "tcp" {
		conn.SetDeadline(end)
		io.WriteString(conn, request)
		n, _ = io.ReadFull(conn, data)
	}
	for network == "udp" && n == 0 && time.Now().Before(end) {
		io.WriteString(conn, request)
		conn.SetDeadline(time.Now().Add(hostnettest.Silence))
		if n, _ = conn.Read(data); n == 0 {
			time.Sleep(10 * time.Millisecond) // A refusal ends Read at once.
		}
		conn.SetDeadline(end)
		if _, ok := k.arrived.Load(request); ok && q.To == outside {
			return "arrived"
		}
	}
	head, answer, _ := strings.Cut(string(data[:n]), "\r\n\r\n")
	if !strings.Contains(head, " 200 ") || q.Target != nil && !strings.HasPrefix(answer, q.Target.Device+" ") {
		return ""
	}
	return answer
}
