package loadbalancer

import (
	"cmp"
	"encoding/json"

	"github.com/kilonova/kilonova/cluster"
)

// defaultFall is Octavia's default for max_retries_down.
const defaultFall = 3

var monitors = &kind{
	title: "Health Monitor", name: "healthmonitor",
	has:    func(_ *call, b *cluster.LoadBalancer, id string) bool { return second(b.Monitor(id)) },
	render: func(t tree, id string) object { return t.monitor(first(t.Monitor(id))) },
	all: func(_ *call, t tree) []entry {
		return entriesOf(t, t.Monitors, func(x *cluster.BalancerMonitor) *cluster.BalancerPart { return &x.BalancerPart })
	},
}

func (t tree) monitor(m cluster.BalancerMonitor) object {
	return t.common(m.ID, m.BalancerAttributes, t.plainStatus(m.BalancerPart), object{
		"pools": []object{{"id": m.Pool}}, "type": m.Type, "delay": m.DelaySeconds, "timeout": m.TimeoutSeconds,
		"max_retries": m.Rise, "max_retries_down": m.Fall,
		"http_method": orNull(m.Method), "url_path": orNull(m.Path), "expected_codes": orNull(m.Codes),
		"http_version": orNull(json.Number(m.HTTPVersion)), "domain_name": orNull(m.Domain),
	})
}

// readMonitor reads the attributes that an update can change.
func readMonitor(in *input, m *cluster.BalancerMonitor) {
	in.common(&m.BalancerAttributes)
	in.choice("type", &m.Type, []string{
		cluster.MonitorTCP, cluster.MonitorUDP, cluster.MonitorHTTP, cluster.MonitorHTTPS, cluster.MonitorTLS, cluster.MonitorPing,
	}, "SCTP")
	if !m.IsHTTP() { // It may have been until now.
		m.Method, m.Path, m.Codes = "", "", ""
	}
	in.number("delay", &m.DelaySeconds, 0)
	in.number("timeout", &m.TimeoutSeconds, 0)
	in.number("max_retries", &m.Rise, 0)
	in.number("max_retries_down", &m.Fall, defaultFall)
	read(in, "http_method", &m.Method)
	read(in, "url_path", &m.Path)
	read(in, "expected_codes", &m.Codes)
	read(in, "domain_name", &m.Domain)
	if string(in.unread["http_version"]) == `""` { // how gophercloud resets it
		in.unread["http_version"] = json.RawMessage("null")
	}
	if read(in, "http_version", (*json.Number)(&m.HTTPVersion)) && m.HTTPVersion == "1" {
		m.HTTPVersion = "1.0"
	}
	if m.IsHTTP() {
		m.Method, m.Path, m.Codes = cmp.Or(m.Method, "GET"), cmp.Or(m.Path, "/"), cmp.Or(m.Codes, "200")
	}
}

func newMonitor(in *input, pool string) cluster.BalancerMonitor {
	m := cluster.BalancerMonitor{BalancerPart: in.newPart(), Pool: pool, Fall: defaultFall}
	in.require("type", "delay", "timeout", "max_retries")
	readMonitor(in, &m)
	return m
}

func createMonitor(c *call) (object, error) {
	return monitors.create(c, func(in *input, put *cluster.BalancerParts) (*cluster.LoadBalancer, error) {
		var pool string
		in.require("pool_id")
		read(in, "pool_id", &pool)
		put.Monitors = append(put.Monitors, newMonitor(in, pool))
		return pools.find(c, pool)
	})
}

func updateMonitor(c *call) (object, error) {
	return monitors.update(c, func(in *input, b *cluster.LoadBalancer, op *cluster.ChangeLoadBalancer) {
		m, _ := b.Monitor(c.param("id"))
		readMonitor(in, &m)
		op.Put.Monitors = append(op.Put.Monitors, m)
	})
}
