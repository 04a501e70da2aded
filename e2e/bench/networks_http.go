package main

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/simnet"
)

const (
	minProxyRatio    = 0.9
	maxServingMillis = 2000
	maxProxyMiB      = 20

	balancersPath = "/load-balancer/v2/lbaas/loadbalancers"

	// The member is HAProxy too, so that it costs little.
	proxyDefaults = "global\n nbthread 1\n maxconn 1000\ndefaults\n mode http\n timeout client 50s\n timeout server 50s\n timeout connect 5s\n"
	memberConfig  = proxyDefaults + "frontend web\n bind :80\n http-request return status 200 content-type text/plain string hello\n"
	byHandConfig  = proxyDefaults + "listen web\n bind :80\n option forwardfor\n server member %s:80\n"
)

var (
	requestRate = regexp.MustCompile(`Requests/sec:\s+([0-9.]+)`)
	residentKiB = regexp.MustCompile(`VmRSS:\s+(\d+)`)
)

// httpBench is one host with a client, a member and a guest that runs HAProxy by hand. No port has
// security groups, so only the load balancer tracks connections.
type httpBench struct {
	*simnet.Project
	network                simnet.Network
	client, member, byHand *simnet.Guest
}

func measureHTTPBalancer(ctx context.Context, b *bench) error {
	return b.withNetworkCluster(ctx, simnet.Options(b.binary, 1), func(ctx context.Context, c *networkCluster) error {
		c.api.CreateImage("raw", make([]byte, imageBytes))
		c.api.CreateExternalNetwork(cloud.ProviderNetwork)
		h := &httpBench{Project: c.api.NewProject("bench")}
		h.network = h.NewNetwork("192.168.1.0/24")
		guest := func(name string) *simnet.Guest {
			open := simnet.Object{"port_security_enabled": false, "security_groups": []string{}}
			return h.NewGuest(name, c.Nodes[0].Host, h.NewPort(h.network, "", open))
		}
		h.client, h.member, h.byHand = guest("client"), guest("member"), guest("by-hand")
		if err := h.Err(); err != nil {
			return err
		}
		for g, config := range map[*simnet.Guest]string{h.member: memberConfig, h.byHand: fmt.Sprintf(byHandConfig, h.member.Address())} {
			cmd := exec.CommandContext(ctx, "/usr/sbin/haproxy", "-db", "-f", "/dev/stdin")
			cmd.Stdin, cmd.Stderr = strings.NewReader(config), os.Stderr
			if err := g.Do(cmd.Start); err != nil {
				return fmt.Errorf(`start HAProxy ("make deps" installs it): %w`, err)
			}
			defer func() { _, _ = cmd.Process.Kill(), cmd.Wait() }()
		}
		h.awaitPage(h.byHand.Address())
		return b.watched(func() ([]figure, error) { return h.measure(ctx, b.runs) })
	})
}

func (h *httpBench) measure(ctx context.Context, runs int) ([]figure, error) {
	figures := []figure{
		{Name: "HTTP load balancer, from the request to its first answer", Unit: "ms", Limit: maxServingMillis},
		{Name: "HTTP through HAProxy set up by hand", Unit: "requests/s"},
		{Name: "HTTP through a listener, relative to HAProxy set up by hand", Unit: "times", Limit: minProxyRatio, AtLeast: true},
		{Name: "resident memory of a load balancer's HAProxy after the load", Unit: "MiB", Limit: maxProxyMiB},
	}
	for range runs { // Earlier load balancers stay, so that each has an address that the client has not seen.
		var made struct {
			Loadbalancer struct {
				ID      string
				Address netip.Addr `json:"vip_address"`
			}
		}
		began := time.Now()
		h.Do(http.MethodPost, balancersPath, simnet.Object{"loadbalancer": simnet.Object{"vip_subnet_id": h.network.Subnets[0], "listeners": []simnet.Object{{
			"protocol": "HTTP", "protocol_port": 80, "insert_headers": simnet.Object{"X-Forwarded-For": "true"},
			"default_pool": simnet.Object{
				"protocol": "HTTP", "lb_algorithm": "ROUND_ROBIN", "members": []simnet.Object{{"address": h.member.Address(), "protocol_port": 80}},
			},
		}}}}, &made)
		h.awaitPage(made.Loadbalancer.Address)
		took := time.Since(began)
		// This order cancels a steady change of the machine's speed.
		byHand, listener := h.rate(ctx, h.byHand.Address()), h.rate(ctx, made.Loadbalancer.Address)
		listener += h.rate(ctx, made.Loadbalancer.Address)
		byHand += h.rate(ctx, h.byHand.Address())
		memory := h.proxyMiB(made.Loadbalancer.ID)
		if err := h.Err(); err != nil {
			return nil, err
		}
		for i, value := range []float64{millis(took), byHand / 2, listener / byHand, memory} {
			figures[i].Values = append(figures[i].Values, value)
		}
	}
	return figures, nil
}

// awaitPage waits until the client gets the member's page at an address.
func (h *httpBench) awaitPage(at netip.Addr) {
	h.Await(func() error {
		return h.client.Do(func() error {
			conn, err := net.DialTimeout("tcp", netip.AddrPortFrom(at, 80).String(), 200*time.Millisecond)
			if err != nil {
				return err
			}
			defer conn.Close()
			_ = conn.SetDeadline(time.Now().Add(5 * time.Second))
			fmt.Fprint(conn, "GET / HTTP/1.0\r\n\r\n")
			status, err := bufio.NewReader(conn).ReadString('\n')
			if err == nil && !strings.Contains(status, " 200 ") {
				err = fmt.Errorf("%s answers %q", at, status)
			}
			return err
		})
	})
}

// rate runs wrk for a second, and returns its requests per second.
func (h *httpBench) rate(ctx context.Context, at netip.Addr) float64 {
	var out []byte
	h.Check(h.client.Do(func() (err error) {
		out, err = exec.CommandContext(ctx, "wrk", "-t1", "-c32", "-d1s", "http://"+at.String()+"/").CombinedOutput()
		return err
	}))
	match := requestRate.FindSubmatch(out)
	if match == nil || strings.Contains(string(out), "Non-2xx") || strings.Contains(string(out), "Socket errors") {
		h.Check(fmt.Errorf("wrk printed: %s", out))
		return 0
	}
	rate, _ := strconv.ParseFloat(string(match[1]), 64)
	return rate
}

// proxyMiB returns the resident memory of a load balancer's HAProxy, shared libraries included.
func (h *httpBench) proxyMiB(id string) float64 {
	processes, _ := filepath.Glob("/proc/[0-9]*")
	for _, dir := range processes {
		arguments, _ := os.ReadFile(dir + "/cmdline")
		status, _ := os.ReadFile(dir + "/status")
		if match := residentKiB.FindSubmatch(status); match != nil && strings.Contains(string(arguments), "haproxy/kn-lb-"+id) {
			kib, _ := strconv.ParseFloat(string(match[1]), 64)
			return kib / 1024
		}
	}
	h.Check(fmt.Errorf("load balancer %s has no HAProxy", id))
	return 0
}
