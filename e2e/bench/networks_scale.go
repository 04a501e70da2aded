package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/simnet"
	"github.com/kilonova/kilonova/hostnet/spec"
)

const (
	manyRouters      = 500
	maxRouterSeconds = 10
	maxRouterMiB     = 1
	maxPortGrowth    = 1.25 // the goal is 1; the rest allows for noise

	routerClients = 20
	portsPerRun   = 4
)

// measureManyRouters fills a single host with routers that each have a network.
func measureManyRouters(ctx context.Context, b *bench) error {
	return b.withNetworkCluster(ctx, simnet.Options(b.binary, 1), b.fillWithRouters)
}

func (b *bench) fillWithRouters(ctx context.Context, c *networkCluster) error {
	c.api.CreateImage("raw", make([]byte, imageBytes))
	p := c.api.NewProject("bench")
	node := c.Nodes[0]
	group, network := p.NewTestGroup(), p.NewNetwork("192.168.1.0/24")
	p.NewRouter(network)
	p.NewServer("first", node.Host, p.NewPort(network, group, nil))
	return b.watched(func() ([]figure, error) {
		empty := timePorts(p, node, network, group, portsPerRun*b.runs)
		before, err := memoryOf(node)
		p.Check(err)
		began := time.Now()
		routers := createRouters(p)
		awaitRouters(p, node, routers)
		created := time.Since(began)
		after, err := memoryOf(node)
		p.Check(err)
		full := timePorts(p, node, network, group, portsPerRun*b.runs)

		p.Check(errors.Join(node.Host.PowerCut(), awaitFreed(ctx, before, after)))
		began = time.Now()
		p.Check(node.PowerOn(ctx))
		awaitRouters(p, node, routers)
		rebuilt := time.Since(began)
		if err := p.Err(); err != nil {
			return nil, err
		}
		each := float64(after.kernel+after.daemon-before.kernel-before.daemon) / manyRouters / (1 << 20)
		return []figure{
			{Name: "500 routers with networks on one host, created through the API", Unit: "s", Values: []float64{created.Seconds()}, Limit: maxRouterSeconds},
			{Name: "500 routers with networks on one host, after a reboot", Unit: "s", Values: []float64{rebuilt.Seconds()}, Limit: maxRouterSeconds},
			{Name: "memory of a router with a network, kernel and daemon", Unit: "MiB", Values: []float64{each}, Limit: maxRouterMiB},
			{Name: "a server with one more port, empty host", Unit: "ms", Values: empty},
			{Name: "a server with one more port, beside 500 routers", Unit: "ms", Values: full},
			{Name: "one more port, ratio of 500 routers to an empty host", Unit: "times", Values: []float64{median(full) / median(empty)}, Limit: maxPortGrowth},
		}, nil
	})
}

func createRouters(p *simnet.Project) []string {
	ids := make([]string, manyRouters)
	errs := make([]error, routerClients)
	var clients sync.WaitGroup
	for client := range routerClients {
		own := p.Fork()
		clients.Go(func() {
			for i := client; i < manyRouters; i += routerClients {
				ids[i] = own.NewRouter(own.NewNetwork("192.168.1.0/24")).ID
			}
			errs[client] = own.Err()
		})
	}
	clients.Wait()
	p.Check(errors.Join(errs...))
	return ids
}

func awaitRouters(p *simnet.Project, n *cloud.Node, ids []string) {
	for _, id := range ids {
		p.Await(func() error { return simnet.CheckRouter(n.Host, id) })
	}
}

// timePorts times simulated servers from the request until they are active, which needs their port
// in the kernel. Each is deleted before the next.
func timePorts(p *simnet.Project, n *cloud.Node, network simnet.Network, group string, count int) (took []float64) {
	for range count {
		port := p.NewPort(network, group, nil)
		began := time.Now()
		id := p.NewServer("timed", n.Host, port)
		took = append(took, millis(time.Since(began)))
		p.Do(http.MethodDelete, "/compute/v2.1/servers/"+id, nil, nil)
		p.Await(func() error {
			links, err := simnet.HostLinks(n.Host)
			if strings.Contains(strings.Join(links, " "), spec.Token(port.ID)) {
				return fmt.Errorf("the host still has the links of port %s", port.ID)
			}
			return err
		})
	}
	return took
}

// memory is in bytes. The kernel's is that of the whole machine, so other programs disturb it.
type memory struct{ kernel, daemon int64 }

func memoryOf(n *cloud.Node) (m memory, err error) {
	if m.kernel, err = kernelMemory(); err == nil {
		m.daemon, err = rssOf(n.Daemon.PID())
	}
	return m, err
}

// kernelMemory sums what the kernel has allocated and cannot reclaim; see proc_meminfo(5).
func kernelMemory() (bytes int64, err error) {
	text, err := os.ReadFile("/proc/meminfo")
	for line := range strings.Lines(string(text)) {
		var name string
		var kib int64
		if _, err := fmt.Sscan(line, &name, &kib); err == nil && (name == "SUnreclaim:" || name == "Percpu:" || name == "VmallocUsed:") {
			bytes += kib << 10
		}
	}
	return bytes, err
}

// awaitFreed waits a limited time for the kernel to free the namespaces of a host that lost its
// power. A real reboot would not have to share its processors with that.
func awaitFreed(ctx context.Context, before, after memory) error {
	for until := time.Now().Add(30 * time.Second); time.Now().Before(until); {
		now, err := kernelMemory()
		if err != nil || now < before.kernel+(after.kernel-before.kernel)/4 {
			return err
		}
		if err := sleep(ctx, statePoll); err != nil {
			return err
		}
	}
	return nil
}
