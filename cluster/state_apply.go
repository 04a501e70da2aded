package cluster

import "fmt"

// Apply implements State.Apply.
func (s *state) Apply(index uint64, commands []Command) ([]Result, error) {
	if index <= s.t.meta.Index {
		return nil, fmt.Errorf("apply entry %d: %w: the state is at %d", index, ErrCorrupt, s.t.meta.Index)
	}
	// Advance the index even when every command is refused, or its proposer would wait for ever.
	s.t.meta.Index = index
	results := make([]Result, len(commands))
	for i := range commands {
		s.unmetered = s.unmetered[:0]
		upgraded := s.t.allKnow(CommandSet20)
		r, err := s.applyCommand(&commands[i])
		if err != nil {
			return nil, fmt.Errorf("apply entry %d: %w", index, err)
		}
		if upgraded != s.t.allKnow(CommandSet20) { // That set counts disks and backups differently.
			s.unmetered = s.t.meterable()
		}
		s.quota().settleMeters()
		results[i] = r
	}
	return results, nil
}

func (s *state) applyCommand(c *Command) (Result, error) {
	s.advanceTime(c.Time)
	s.forget()
	if err := checkRequestID(c.ID); err != nil {
		return Result{Index: s.t.meta.Index, Err: err}, nil
	}
	if o, ok := s.t.requests.Get(c.ID); ok && c.ID != "" {
		return s.t.repeated(o, c), nil
	}
	s.touched, s.copied = s.touched[:0], s.copied[:0]
	s.announced, s.former = s.announced[:0], formerRecords{}
	logged := s.t.logsEvents()
	var object eventObject
	if c.Audit != nil {
		object = s.t.auditedObject(c.Audit, c.Audit.Object)
	}
	ids, refusal, known := s.applyOp(c.Op)
	if !known {
		return Result{}, fmt.Errorf("%w: %T", ErrUnknownCommand, c.Op)
	}
	s.runStage(stageCascade, refusal != nil)
	s.runStage(stageConverge, refusal != nil)
	s.runStage(stageCompare, refusal != nil)
	if refusal != nil {
		ids = nil
	}
	r := Result{Index: s.t.meta.Index, Err: refusal, IDs: ids}
	if logged && s.t.logsEvents() { // the command itself may have added, upgraded or removed a node
		r.Audited = s.event().logCommand(c, object, &r)
	}
	// A refusal is the request's answer and is remembered like any other. Stale is not: it asks the proposer
	// to read again and to repeat the same request, which must then have its chance.
	if c.ID != "" && (refusal == nil || refusal.Code != Stale) {
		s.putRequest(&outcome{ID: c.ID, Digest: c.Digest, Time: s.t.meta.Time, Owner: c.Owner, Result: r})
	}
	return r, nil
}

// advanceTime sets the state's time for a command. A proposer's clock that is behind neither turns it back nor
// stops it, so the times in the records keep the order of the log after a clock was corrected.
func (s *state) advanceTime(proposed Time) {
	if proposed != 0 && proposed < s.t.meta.Time && s.t.allKnow(commandSet19) {
		s.t.meta.Time++
	}
	s.t.meta.Time = max(s.t.meta.Time, proposed)
}

// applyOp calls the apply function that is declared for the op's kind.
func (s *state) applyOp(op Op) (ids []string, refusal *Error, known bool) {
	if op == nil {
		return nil, nil, false
	}
	kind := op.Kind()
	if !kind.Known() {
		return nil, nil, false
	}
	if err := s.t.checkHypervisor(op); err != nil {
		return nil, err, true
	}
	if !s.t.allKnow(guardsOf(op).gate) {
		return nil, errNeedsUpgrade(kind), true
	}
	return schema.commands[kind].apply(s, op)
}

// isOf tells whether it may be the outcome of a request with a digest. Without one, requests are told apart by their IDs alone.
func (o *outcome) isOf(digest Hash) bool {
	return o.Digest == digest || o.Digest.IsZero() || digest.IsZero()
}

// Answered returns the result that Apply would give for a command whose ID was already applied. It
// returns false if the ID is not remembered.
func (v *View) Answered(c *Command) (Result, bool) {
	if o, ok := tablesOf(v).requests.Get(c.ID); ok && c.ID != "" {
		return tablesOf(v).repeated(o, c), true
	}
	return Result{}, false
}

// repeated answers a request that was applied before.
func (t *tables) repeated(o *outcome, c *Command) Result {
	if !o.isOf(c.Digest) {
		return Result{Index: t.meta.Index, Err: Errorf(Conflict, "The Idempotency-Key was used for another request already")}
	}
	return o.Result
}

func checkRequestID(id RequestID) *Error {
	if len(id) > maxText {
		return Errorf(Invalid, "The request ID is longer than %d bytes", maxText)
	}
	return checkText("The request ID", string(id))
}

// forget drops what has been remembered for long enough. It runs before each command, so what a command finds
// does not depend on how commands were put together into entries.
func (s *state) forget() {
	s.forgetRequests(s.t.meta.Time)
	s.runStage(stageExpire, false)
}
