package cluster

import "io"

// State is the replicated state machine. It has one writer; readers use the View that View returns.
type State struct {
	// hidden holds a *state. Like View, State hides the tables from other packages, which would
	// otherwise take many seconds each to compile. Its functions are not inlined for the same reason.
	hidden any
}

// NewState returns the state before the first command.
//
//go:noinline
func NewState() *State { return &State{newState()} }

// Apply applies the commands of one log entry, in their order, and returns one result for each.
// index is the entry's, and must be higher than that of every earlier entry.
//
// A refusal is in the result. An error means that this build cannot apply the entry
// (ErrUnknownCommand) or that it was applied before (ErrCorrupt). The node must then stop, and the
// State must not be used any more.
//
// The State keeps what the commands point to, so the caller must not change that afterwards.
//
//go:noinline
func (s *State) Apply(index uint64, commands []Command) ([]Result, error) {
	return s.hidden.(*state).Apply(index, commands)
}

// View publishes an immutable picture of the state. It costs the same whatever the state holds.
//
//go:noinline
func (s *State) View() *View { return s.hidden.(*state).View() }

// ReadState reads a snapshot to its end, and never returns a part of a state. The error wraps
// ErrCorrupt if the snapshot is truncated, changed or followed by anything, and ErrUnknownCommand if
// it has a newer layout.
//
//go:noinline
func ReadState(r io.Reader) (*State, error) { return hide(readState(r)) }

// ReadStateWith is like ReadState, and has run call the functions that decode the records. run may
// call them on other goroutines. They have all finished when ReadStateWith returns.
//
//go:noinline
func ReadStateWith(r io.Reader, run func(decode func())) (*State, error) {
	return hide(readStateWith(r, run))
}

// ReadBackup reads a backup to its end, and never returns a part of a state. The error wraps
// ErrCorrupt if the input is truncated, changed or no backup, and ErrUnknownCommand if a newer build
// wrote it.
//
//go:noinline
func ReadBackup(r io.Reader) (BackupHead, *State, error) {
	head, s, err := readBackup(r)
	hidden, err := hide(s, err)
	return head, hidden, err
}

func hide(s *state, err error) (*State, error) {
	if err != nil {
		return nil, err
	}
	return &State{s}, nil
}
