package bmcfence

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/bmc"
)

// sessionLimit bounds one session at a BMC.
const sessionLimit = 20 * time.Second

var errWrongHost = errors.New("it may belong to another host")

// Client talks to BMCs from one node. It is safe for concurrent use.
type Client struct {
	Name string // of this node
	Open func(context.Context, bmc.Config) (bmc.Session, error)
}

// Read asks a BMC for its host's power and system UUID. If b has no SystemUUID yet, the host's is expected.
func (c Client) Read(ctx context.Context, view *cluster.View, b *cluster.BMC) (r cluster.BMCReading, systemUUID string) {
	r = c.session(ctx, view, b, func(_ bmc.Session, state *bmc.State) error {
		systemUUID = state.UUID
		return nil
	})
	return r, systemUUID
}

// PowerOn powers a host on, unless it is on.
func (c Client) PowerOn(ctx context.Context, view *cluster.View, b *cluster.BMC) cluster.BMCReading {
	return c.session(ctx, view, b, func(s bmc.Session, state *bmc.State) error {
		if !state.Off {
			return nil
		}
		state.Off = false
		return s.SetPower(true)
	})
}

// session calls do only if the BMC is that of the node's host.
func (c Client) session(ctx context.Context, view *cluster.View, b *cluster.BMC, do func(bmc.Session, *bmc.State) error) cluster.BMCReading {
	ctx, cancel := context.WithTimeout(ctx, sessionLimit)
	defer cancel()
	s, err := c.Open(ctx, bmc.Config{Address: b.Address, User: b.User, Password: b.Password, CA: b.CA, Fingerprint: b.Fingerprint})
	if err != nil {
		return c.failure(err)
	}
	defer s.Close()
	state, err := s.Read()
	if err != nil {
		return c.failure(err)
	}
	if why := mismatch(view, b, state.UUID); why != "" {
		return c.failure(fmt.Errorf("%w: %s", errWrongHost, why))
	}
	if err := do(s, &state); err != nil {
		return c.failure(err)
	}
	if state.Off {
		return cluster.BMCReading{Status: cluster.BMCOff}
	}
	return cluster.BMCReading{Status: cluster.BMCOn}
}

func (c Client) failure(err error) cluster.BMCReading {
	r := cluster.BMCReading{Status: cluster.BMCError, Problem: fmt.Sprintf("Node %s cannot use the BMC: %v.", c.Name, err)}
	switch {
	case errors.Is(err, bmc.ErrUnreachable):
		r.Status = cluster.BMCUnreachable
	case errors.Is(err, bmc.ErrDenied):
		r.Status = cluster.BMCDenied
	case errors.Is(err, errWrongHost):
		r.Status = cluster.BMCWrongHost
	}
	return r
}

// mismatch says why a BMC that reports a system UUID may not be that of its node's host, or "".
func mismatch(view *cluster.View, b *cluster.BMC, reported string) string {
	if reported == "" {
		return "it reports no system UUID"
	}
	for n := range view.Nodes() {
		switch {
		case n.ID != b.Node && bmc.SameUUID(reported, n.Host.UUID):
			return "it reports the system UUID of node " + n.Name
		case n.ID == b.Node && n.Host.UUID != b.HostUUID:
			return "the host's UUID has changed, so set the BMC again"
		}
	}
	if want := cmp.Or(b.SystemUUID, b.HostUUID); !bmc.SameUUID(reported, want) {
		return fmt.Sprintf("it reports the system UUID %s, and the host has %s", reported, cmp.Or(want, "none"))
	}
	return ""
}
