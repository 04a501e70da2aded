// Package simhost lets a test be the machine below a node with the simulated driver: its boot, its
// clock, its hypervisor and its network. The test passes a Host in the context of node.Run.
//
// Only e2e/sim/disks implements Host. Without one, a node uses the real machine.
package simhost

import (
	"context"
	"net"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/gossip"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/sim"
)

// Host is a simulated machine, which outlives its daemon. It must be safe for concurrent use.
type Host interface {
	// Boot returns a text that changes whenever the machine boots.
	Boot() string

	// Uptime replaces CLOCK_BOOTTIME.
	Uptime() time.Duration

	// ClockLead says how far the time that the node puts into commands is ahead.
	ClockLead() time.Duration

	// Hypervisor returns the driver of this boot. Closing it leaves the guests running.
	Hypervisor(sim.Config) (virt.Driver, error)

	// Dial calls dial once the peer's address can be reached, and applies faults to the connection.
	Dial(ctx context.Context, address string, dial func() (net.Conn, error)) (net.Conn, error)

	// Gossip gives the configuration its transport.
	Gossip(*gossip.Config)

	// AwaitDirectory blocks while the file system of a directory hangs.
	AwaitDirectory(dir string)

	// Opened passes the function that returns the node's state.
	Opened(view func() *cluster.View)

	// Proposed reports the outcome of each command that the node proposes.
	Proposed(op cluster.Op, err error)
}

type key struct{}

// With returns a context that carries a Host.
func With(ctx context.Context, h Host) context.Context { return context.WithValue(ctx, key{}, h) }

// From returns the context's Host, or nil.
func From(ctx context.Context) Host {
	h, _ := ctx.Value(key{}).(Host)
	return h
}
