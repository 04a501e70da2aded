package raftfsm

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/kilonova/kilonova/cluster"
)

// Errors of Propose, Barrier and the membership calls. All have the code cluster.Unavailable.
var (
	// errNotApplied: nothing happened and nothing will. The call may be repeated anywhere.
	errNotApplied = cluster.Errorf(cluster.Unavailable, "not applied")

	// errUnknownOutcome: the command may have been applied, or may yet be. It may be repeated only under the
	// same request ID.
	errUnknownOutcome = cluster.Errorf(cluster.Unavailable, "the outcome is unknown")

	// errExists: Bootstrap found a cluster in the directory.
	errExists = cluster.Errorf(cluster.Conflict, "the directory already holds a cluster")
)

// NotLeaderError says that another node leads. It is an errNotApplied.
type NotLeaderError struct {
	Leader Peer // the zero Peer: nobody is known to lead
}

// Error says who leads.
func (e *NotLeaderError) Error() string {
	if e.Leader.ID == "" {
		return "no leader is known"
	}
	return fmt.Sprintf("node %s at %s is the leader", e.Leader.ID, e.Leader.Addr)
}

// Unwrap gives errNotApplied.
func (e *NotLeaderError) Unwrap() error { return errNotApplied }

// Peer is where a member is.
type Peer struct {
	ID   cluster.NodeID
	Addr string
}

// notApplied wraps the reason why nothing happened.
func notApplied(reason error) error { return fmt.Errorf("%w: %w", errNotApplied, reason) }

// unknown wraps the reason why it cannot be said what happened.
func unknown(reason error) error { return fmt.Errorf("%w: %w", errUnknownOutcome, reason) }

// translate says what an error of a raft future means for the entry or the change of members that it carried.
func (r *Raft) translate(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrNotLeader):
		return r.notLeader()
	case errors.Is(err, raft.ErrLeadershipTransferInProgress), errors.Is(err, raft.ErrEnqueueTimeout):
		return notApplied(err)
	default:
		return unknown(err)
	}
}

// notLeader names the leader as far as it is known, or nobody while this node itself is not ready.
func (r *Raft) notLeader() error {
	leader, ok := r.Leader()
	if !ok || leader.ID == r.cfg.ID {
		return &NotLeaderError{}
	}
	return &NotLeaderError{Leader: leader}
}
