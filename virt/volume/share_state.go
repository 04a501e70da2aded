package volume

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/kilonova/kilonova/internal/abandon"
)

// confirmTimeout is how long a caller waits for the shared directory to confirm that it is there.
const confirmTimeout = 3 * time.Second

// shareState is what is known of the shared directory without touching it.
type shareState struct {
	mu      sync.Mutex
	id      string // that the directory must have; "": any
	trouble error  // as SetShareState was told
	overdue *int   // identifies a confirmation that timed out and has not returned; nil: there is none

	current func() error // see ConfirmWith; may be nil
}

// errUnusable is ErrNoShare for a node that has a shared directory. Users may read it, so it leaves
// the cause to ShareTrouble.
type errUnusable struct{ pool string }

// Error implements error.
func (e errUnusable) Error() string {
	if e.pool != "" {
		return "the pool " + e.pool + " is unusable on this node"
	}
	return "the shared directory is unusable on this node"
}

// Unwrap returns ErrNoShare.
func (errUnusable) Unwrap() error { return ErrNoShare }

// SetShareState records the result of the checks of the shared directory. While trouble is not nil,
// the Store does not touch the directory, and calls for shared volumes fail with ErrNoShare.
func (s *Store) SetShareState(id string, trouble error) {
	state := &s.share.state
	state.mu.Lock()
	defer state.mu.Unlock()
	state.id, state.trouble, state.overdue = id, trouble, nil
}

// ConfirmWith adds a check that the directory must pass before each use, beside that of its marker files.
// It is called before the Store is used.
func (s *Store) ConfirmWith(check func() error) { s.share.state.current = check }

// Shares reports whether the node can use the shared directory now. It is false once the directory
// is unmounted or another cluster has taken it over.
func (s *Store) Shares() bool { return s.share.dir != "" && s.ShareTrouble() == nil }

// ShareTrouble returns why the shared directory is unusable, or nil if it is usable or not
// configured. If the file system hangs, it returns within three seconds, and later calls return at
// once.
func (s *Store) ShareTrouble() error {
	if s.share.dir == "" {
		return nil
	}
	state := &s.share.state
	state.mu.Lock()
	id, trouble, overdue := state.id, state.trouble, state.overdue != nil
	state.mu.Unlock()
	switch {
	case trouble != nil:
		return trouble
	case overdue:
		return s.share.hangs()
	}
	return s.share.confirm(id)
}

// ShareBuffered reports whether PrepareShare found that the shared directory has no direct I/O that guests can use.
func (s *Store) ShareBuffered() bool { return s.share.buffered.Load() }

// ShareExported reports whether the reason for that is a local file system which needs stable pages.
func (s *Store) ShareExported() bool { return s.share.exported.Load() }

func (s *share) hangs() error { return fmt.Errorf("%s does not answer", s) }

// confirm reads the marker files again, because the file system may have been unmounted since the
// last check.
func (s *share) confirm(id string) error {
	ctx, cancel := context.WithTimeoutCause(context.Background(), confirmTimeout, s.hangs())
	defer cancel()
	call, returned := new(int), false // guarded by the state's lock
	err := abandon.On(ctx, func() error {
		defer func() {
			s.state.mu.Lock()
			defer s.state.mu.Unlock()
			if returned = true; s.state.overdue == call {
				s.state.overdue = nil
			}
		}()
		if err := s.trouble(); err != nil || id == "" {
			return err
		}
		if found, err := s.read(idFile); err != nil || found != id {
			return fmt.Errorf("%s does not have the ID %s any more", s, id)
		}
		if s.state.current != nil {
			return s.state.current()
		}
		return nil
	})
	s.state.mu.Lock()
	defer s.state.mu.Unlock()
	if !returned {
		s.state.overdue = call
	}
	return err
}
