package guestio

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/guestexec"
)

const (
	// How many commands a node waits for at a time, whether it runs or forwards them.
	maxCommands         = 64
	maxCommandsPerGuest = 4

	// execGrace is the time for starting a program and fetching its output, beyond its own timeout.
	execGrace = time.Minute
)

// execDriver is a Driver that runs programs through a guest's agent.
type execDriver interface {
	Exec(ctx context.Context, id cluster.InstanceID, req guestexec.Request) (guestexec.Result, error)
}

// execPeers is a Peers that forwards programs to the guest's node.
type execPeers interface {
	Exec(ctx context.Context, node cluster.NodeID, id cluster.InstanceID, req guestexec.Request) (guestexec.Result, error)
}

// runningCommands counts the commands that a node waits for.
type runningCommands struct {
	mu      sync.Mutex
	total   int
	byGuest map[cluster.InstanceID]int
}

// admit counts a command until done is called, or refuses it.
func (c *runningCommands) admit(id cluster.InstanceID) (done func(), err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.byGuest[id] >= maxCommandsPerGuest:
		return nil, cluster.Errorf(cluster.Conflict, "The server already runs %d commands. Try again when one has ended.", maxCommandsPerGuest)
	case c.total >= maxCommands:
		return nil, cluster.Errorf(cluster.Conflict, "The host has reached its limit of running commands. Try again later.")
	case c.byGuest == nil:
		c.byGuest = map[cluster.InstanceID]int{}
	}
	c.total++
	c.byGuest[id]++
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.total--
		if c.byGuest[id]--; c.byGuest[id] == 0 {
			delete(c.byGuest, id)
		}
	}, nil
}

// Exec implements clusterapi.GuestExecutor.
func (s *Service) Exec(ctx context.Context, in *cluster.Instance, req guestexec.Request) (guestexec.Result, error) {
	peers, forwards := s.peers.(execPeers)
	if in.Node == s.self || !forwards {
		res, err := s.Local().Exec(ctx, in.ID, req)
		return res, clientError(in, err)
	}
	done, err := s.commands.admit(in.ID)
	if err != nil {
		return guestexec.Result{}, err
	}
	defer done()
	ctx, cancel := context.WithTimeout(ctx, req.Timeout()+execGrace+driverTimeout)
	defer cancel()
	res, err := peers.Exec(ctx, in.Node, in.ID, req)
	return res, clientError(in, err)
}

// Exec implements peer.GuestExecutor.
func (l Local) Exec(ctx context.Context, id cluster.InstanceID, req guestexec.Request) (guestexec.Result, error) {
	driver, ok := l.s.driver.(execDriver)
	if !ok {
		return guestexec.Result{}, cluster.Errorf(cluster.Unsupported, "The server's hypervisor cannot run commands in guests.")
	}
	done, err := l.s.commands.admit(id)
	if err != nil {
		return guestexec.Result{}, err
	}
	defer done()
	ctx, cancel := context.WithTimeout(ctx, req.Timeout()+execGrace)
	defer cancel()
	res, err := driver.Exec(ctx, id, req)
	switch {
	case errors.Is(err, guestexec.ErrNoAgent):
		err = cluster.Errorf(cluster.Conflict, "The server has no running guest agent. Install and start qemu-guest-agent in it.")
	case errors.Is(err, guestexec.ErrRefused):
		err = cluster.Errorf(cluster.Conflict, "The guest agent does not accept commands. Its configuration blocks guest-exec, or a backup has frozen the guest.")
	case errors.Is(err, guestexec.ErrNoStart):
		err = cluster.Errorf(cluster.Invalid, "The guest could not start the program. Check its name and path.")
	case errors.Is(err, guestexec.ErrNoReply):
		l.s.log.Info("guest agent did not report the result of a command", "instance", id, "err", err)
		err = cluster.Errorf(cluster.Conflict, "The guest agent did not report a result. The command may have run.")
	}
	return res, l.translate("run a command", id, err)
}
