package main

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"time"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/e2e/internal/cloud"
)

// actPoll is how often a client asks for the state that it waits for. It and the answer's own time are in the figures.
const actPoll = 5 * time.Millisecond

// testServer holds the fields of a server that the measurements need.
type testServer struct {
	ID     string
	Status string
	Host   string  `json:"OS-EXT-SRV-ATTR:host"`
	Task   *string `json:"OS-EXT-STS:task_state"`
	Fault  struct{ Message string }
}

// act asks for something to be done to a server.
func (t *labCluster) act(ctx context.Context, id string, body map[string]any) error {
	return t.admin.post(ctx, "/compute/v2.1/servers/"+id+"/action", body, nil)
}

// settled waits until a server has a status and nothing is under way with it.
func (t *labCluster) settled(ctx context.Context, id, status string) (testServer, error) {
	ctx, cancel := context.WithTimeout(ctx, virshTimeout)
	defer cancel()
	for {
		var shown struct{ Server testServer }
		err := t.admin.get(ctx, "/compute/v2.1/servers/"+id, &shown)
		// A disk that is kept busy may delay Raft for a while.
		if err != nil && !client.HasStatus(err, http.StatusServiceUnavailable) {
			return testServer{}, err
		}
		s := shown.Server
		switch {
		case s.Status == status && s.Task == nil:
			return s, nil
		case s.Status == "ERROR":
			return s, fmt.Errorf("server %s: %s", id, s.Fault.Message)
		}
		if err := sleep(ctx, actPoll); err != nil {
			return s, fmt.Errorf("wait until server %s is %s, it is %q: %w", id, status, s.Status, err)
		}
	}
}

// acted asks for something, waits for the status that it leads to, and says how long both took.
func (t *labCluster) acted(ctx context.Context, id string, body map[string]any, status string) (time.Duration, error) {
	start := time.Now()
	if err := t.act(ctx, id, body); err != nil {
		return 0, err
	}
	_, err := t.settled(ctx, id, status)
	return time.Since(start), err
}

// createServer creates a server, which starts to boot, and returns it with its node.
func (t *labCluster) createServer(ctx context.Context, flavor string) (testServer, *cloud.Node, error) {
	s := *t.resources
	if flavor != "" {
		s.flavor = flavor
	}
	var made struct{ Server struct{ ID string } }
	if err := t.admin.post(ctx, "/compute/v2.1/servers", s.server("bench", 1), &made); err != nil {
		return testServer{}, nil, err
	}
	v, err := t.settled(ctx, made.Server.ID, "ACTIVE")
	if err != nil {
		return v, nil, err
	}
	n, err := t.node(v.Host)
	return v, n, err
}

// cut stops a server without waiting for its guest, whose power is cut by hand when it was asked to shut down.
func (t *labCluster) cut(ctx context.Context, n *cloud.Node, id string) error {
	if err := t.act(ctx, id, map[string]any{"os-stop": nil}); err != nil {
		return err
	}
	if _, err := n.Host.Run(ctx, "virsh", "destroy", id); err != nil {
		return err
	}
	_, err := t.settled(ctx, id, "SHUTOFF")
	return err
}

// node finds a host by its name.
func (t *labCluster) node(name string) (*cloud.Node, error) {
	for _, n := range t.cloud.Nodes {
		if n.Name() == name {
			return n, nil
		}
	}
	return nil, fmt.Errorf("there is no host %q", name)
}

// other is a host other than the given one.
func (t *labCluster) other(than *cloud.Node) *cloud.Node {
	for _, n := range t.cloud.Nodes {
		if n != than {
			return n
		}
	}
	return nil
}

// flavor makes one more flavor.
func (t *labCluster) flavor(ctx context.Context, name string, size map[string]any) (string, error) {
	size["name"] = name
	var made struct{ Flavor struct{ ID string } }
	err := t.admin.post(ctx, "/compute/v2.1/flavors", map[string]any{"flavor": size}, &made)
	return made.Flavor.ID, err
}

// fillBeginsMiB is behind all that the guest's own system has on its disk.
const fillBeginsMiB = 128

// filling is a stretch of a server's disk.
type filling struct {
	disk, format string
	atMiB, mib   int
}

// fill writes to a disk of a server that is off.
func fill(ctx context.Context, n *cloud.Node, server string, f filling) error {
	path := filepath.Join(n.Host.DataDir(), "instances", server, "disks-*", "disk."+f.disk)
	_, err := n.Host.Run(ctx, "sh", "-ec", fmt.Sprintf("qemu-io -f %s -c 'write -q -P 0xa5 %dM %dM' %s", f.format, f.atMiB, f.mib, path))
	return err
}
