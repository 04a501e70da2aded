package node

import (
	"context"
	"fmt"
	"sync"
	"time"
)

// leaveTimeout is how long a node that stops tells the others so.
const leaveTimeout = time.Second

// transferTimeout is how long a leader that stops waits for another to take over.
const transferTimeout = 2 * time.Second

// failedCleanupTimeout limits the cleanups of a node whose state has failed. Some of them wait for half
// a minute if a QEMU does not answer. The next daemon does the rest, as it does after a crash.
const failedCleanupTimeout = 10 * time.Second

// limitCleanup returns the result of run, but waits only failedCleanupTimeout once run has called failed.
func limitCleanup(run func(failed func(error)) error) error {
	result := make(chan error, 2)
	var once sync.Once
	failed := func(err error) {
		once.Do(func() { time.AfterFunc(failedCleanupTimeout, func() { result <- err }) })
	}
	go func() { result <- run(failed) }()
	return <-result
}

// stateFailed stops a node whose log or state can no longer be trusted.
func (n *node) stateFailed(err error) {
	err = fmt.Errorf("the replicated state has failed: %w", err)
	n.fail(err)
	n.failed(err)
}

// holdLease holds this node's lease until the result is called, which is when all else has ended: requests may take seconds to finish, and guests that are guarded run on meanwhile.
func (n *node) holdLease() (handOver func()) {
	ctx, stop := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { n.host.lease.Run(ctx) })
	wg.Go(func() { n.followFailoverHolds(ctx) })
	return func() {
		stop()
		wg.Wait()
		if err := n.host.lease.HandOver(); err != nil {
			n.cfg.Log.Warn("failed to renew lease before shutdown, HA-protected instances will be stopped unless the daemon restarts before it expires", "err", err, "left", n.host.lease.Left())
		}
	}
}

// transferLeadership spares the other nodes an election when the leader shuts down.
func (n *node) transferLeadership() {
	if !n.state.raft.IsLeader() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), transferTimeout)
	defer cancel()
	if err := n.state.raft.Transfer(ctx); err != nil {
		n.cfg.Log.Debug("failed to transfer leadership before shutdown", "err", err)
	}
}

// close ends the parts, the last opened first.
func (n *node) close() {
	if n.host != nil {
		n.host.operations.close()
		n.host.networking.close()
		if n.host.driver != nil {
			n.host.driver.Close()
		}
		if n.host.store != nil {
			n.host.store.Close()
		}
	}
	if n.members != nil && n.members.gossip != nil {
		n.members.gossip.Leave(leaveTimeout)
		n.members.gossip.Close()
	}
	if n.transport != nil {
		n.transport.port.Close()
	}
	if n.state != nil {
		n.state.barrier.close()
		n.state.renewals.close()
		n.state.raft.Close()
	}
	if n.transport != nil {
		n.transport.client.Close()
		n.transport.bulk.Close()
		n.transport.directory.dialer.close()
	}
}
