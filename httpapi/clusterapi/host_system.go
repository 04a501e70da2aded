package clusterapi

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/hostsystem"
)

// hostSystemTimeout allows for the download of package lists, or the transfer of a package.
const hostSystemTimeout = 5 * time.Minute

// HostSystem is the state of a host's operating system, below the key "system".
type HostSystem hostsystem.System

// HostSystems reaches the operating system of any node's host.
type HostSystems interface {
	DescribeSystem(ctx context.Context, node cluster.NodeID) (hostsystem.System, error)
	RefreshUpdates(ctx context.Context, node cluster.NodeID) error
	ReadLog(ctx context.Context, node cluster.NodeID, lines int, kernel bool) ([]string, error)

	// StagePackage returns the package's version if the host can install it. Administrators are not
	// trusted with the hosts, so without fromRoot the host must have allowed uploads. Without data, it
	// checks only that.
	StagePackage(ctx context.Context, node cluster.NodeID, roll string, data []byte, fromRoot bool) (version string, err error)
}

// askHost makes a call to a node's system. what completes "Node N cannot".
func (s *server) askHost(ctx context.Context, n *cluster.Node, what string, call func(context.Context) error) error {
	switch {
	case s.Systems == nil:
		return cluster.Errorf(cluster.Conflict, "Node %s cannot %s through this node.", n.Name, what)
	case n.ID != s.Self && !s.Members.Members()[n.ID].Up:
		return cluster.Errorf(cluster.Conflict, "Node %s is down.", n.Name)
	}
	ctx, cancel := context.WithTimeout(ctx, hostSystemTimeout)
	defer cancel()
	err := call(ctx)
	if refusal, ok := errors.AsType[*cluster.Error](err); ok {
		return cluster.Errorf(cluster.Conflict, "Node %s cannot %s: %s.", n.Name, what, refusal.Message)
	}
	return hostAnswer(n, err, cluster.Conflict)
}

var ShowHostSystem = route("GET /nodes/{node}/system", forAdmins, classSlow, (*call).showHostSystem,
	spec{reply: "system",
		summary: "Show a host's kernel, updates and links", doc: "../operations/upgrade.md#roll-through-the-hosts"})

func (c *call) showHostSystem() (HostSystem, error) {
	n, err := c.pathNode()
	if err != nil {
		return HostSystem{}, err
	}
	var system hostsystem.System
	err = c.askHost(c.r.Context(), n, "describe its system", func(ctx context.Context) (err error) {
		system, err = c.Systems.DescribeSystem(ctx, n.ID)
		return err
	})
	return HostSystem(system), err
}

var CheckUpdates = route("POST /nodes/{node}/check-updates", forAdmins, classSlow, (*call).checkUpdates,
	spec{reply: "system", summary: "Download a host's package lists", doc: "../operations/upgrade.md#roll-through-the-hosts"})

func (c *call) checkUpdates() (HostSystem, error) {
	n, err := c.pathNode()
	if err == nil {
		err = c.askHost(c.r.Context(), n, "check for updates", func(ctx context.Context) error { return c.Systems.RefreshUpdates(ctx, n.ID) })
	}
	if err != nil {
		return HostSystem{}, err
	}
	return c.showHostSystem()
}

var ShowHostLog = route("GET /nodes/{node}/log?lines&kernel", forAdmins, classSlow, (*call).showHostLog,
	spec{reply: "lines", summary: "Show the end of a host's log", doc: "../operations/upgrade.md#roll-through-the-hosts"})

func (c *call) showHostLog() ([]string, error) {
	n, err := c.pathNode()
	if err != nil {
		return nil, err
	}
	count, err := strconv.Atoi(cmp.Or(c.r.URL.Query().Get("lines"), "200"))
	if err != nil || count < 1 || count > hostsystem.MaxLogLines {
		return nil, cluster.Errorf(cluster.Invalid, "The number of lines must be from 1 to %d.", hostsystem.MaxLogLines)
	}
	kernel, err := strconv.ParseBool(cmp.Or(c.r.URL.Query().Get("kernel"), "false"))
	if err != nil {
		return nil, cluster.Errorf(cluster.Invalid, "The parameter kernel must be true or false.")
	}
	var lines []string
	err = c.askHost(c.r.Context(), n, "read its log", func(ctx context.Context) (err error) {
		lines, err = c.Systems.ReadLog(ctx, n.ID, count, kernel)
		return err
	})
	return lines, err
}
