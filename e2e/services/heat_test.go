package services

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// A member of a project creates, scales, updates and deletes a stack. Its guests signal wait
// conditions and answer through a load balancer. Nothing is left afterwards.
func TestHeat(t *testing.T) {
	c := newController(t, 2)
	c.follow("heat.md", []string{"[DEFAULT]\n", "[DEFAULT]\nnum_engine_workers = 1\nrpc_response_timeout = 600\n"})
	before := c.resources()
	c.step("create", func() {
		c.member("openstack stack create --wait -t stack.yaml --parameter image=%s --parameter flavor=%s shop", harness.GuestImage, harness.SmallFlavor)
		c.awaitMembers(1)
		c.awaitVolumeSize(1)
	})
	c.step("scale up", func() {
		c.member("openstack stack resource signal shop scale_up")
		c.awaitMembers(2)
	})
	c.step("update", func() {
		c.member("openstack stack update --wait --existing --parameter volume_size=2 --parameter algorithm=ROUND_ROBIN shop")
		c.awaitVolumeSize(2)
		if got := c.member("openstack loadbalancer pool show -f value -c lb_algorithm %s", c.outputs().Pool); got != "ROUND_ROBIN" {
			c.T.Errorf("the pool's algorithm is %s", got)
		}
		c.awaitMembers(2)
	})
	c.step("scale down", func() {
		c.member("openstack stack resource signal shop scale_down")
		c.awaitMembers(1)
	})
	c.step("delete", func() {
		c.member("openstack stack delete --wait --yes shop")
		c.awaitResources(before)
	})
}

type stackOutputs struct {
	Address, Store, Pool string
	Signals              []string // each is a JSON object from a signal's number to its data
}

func (c *controller) outputs() (o stackOutputs) {
	c.T.Helper()
	var stack struct {
		Outputs []struct {
			Key   string          `json:"output_key"`
			Value json.RawMessage `json:"output_value"`
		}
	}
	c.Must(json.Unmarshal([]byte(c.member("openstack stack show -f json shop")), &stack))
	fields := map[string]any{"address": &o.Address, "store": &o.Store, "pool": &o.Pool, "signals": &o.Signals}
	for _, output := range stack.Outputs {
		c.Must(json.Unmarshal(output.Value, fields[output.Key]))
	}
	return o
}

// awaitMembers waits until n guests have signalled their names, and exactly those answer requests.
func (c *controller) awaitMembers(n int) {
	c.T.Helper()
	client := http.Client{Timeout: time.Minute, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(_ context.Context, _, address string) (net.Conn, error) {
			return c.Lab.Outside().Dial(address, 10*time.Second)
		},
	}}
	c.Eventually(fmt.Sprintf("%d members answer", n), harness.WaitLimit, func() error {
		o := c.outputs()
		signalled, answered := map[string]bool{}, map[string]bool{}
		for _, signal := range o.Signals {
			var data map[string]string
			if json.Unmarshal([]byte(signal), &data) == nil && data["1"] != "" {
				signalled[data["1"]] = true
			}
		}
		for range 4 * n {
			response, err := client.Get("http://" + o.Address)
			if err != nil {
				return err
			}
			body, _ := io.ReadAll(response.Body)
			response.Body.Close()
			answered[strings.TrimSpace(string(body))] = true
		}
		if len(signalled) != n || !maps.Equal(signalled, answered) {
			time.Sleep(5 * time.Second) // The client takes seconds of CPU time, which the guests need.
			return fmt.Errorf("%v signalled, and %v answered", signalled, answered)
		}
		return nil
	})
}

// awaitVolumeSize waits until the guest "store" has a second disk of that size.
func (c *controller) awaitVolumeSize(gib int) {
	c.T.Helper()
	store := &harness.Guest{Cluster: c.Cluster, Server: harness.Server{ID: c.outputs().Store, Name: "store"}, Via: c.Nodes[0]}
	c.WaitConsole(store.Via, store.ID, `READY uuid=`, harness.BootLimit)
	c.Eventually("the guest sees the volume's size", harness.WaitLimit, func() error {
		if sectors := store.Command("cat /sys/block/vd[b-z]/size; true"); !strings.Contains(sectors, fmt.Sprint(gib<<21)) {
			return fmt.Errorf("it has %q sectors", sectors)
		}
		return nil
	})
}
