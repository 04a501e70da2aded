package cluster

import "github.com/tidwall/btree"

// outcome is what is remembered of a command that carried an ID.
type outcome struct {
	ID     RequestID `json:"id"`
	Digest Hash      `json:"digest"`
	Time   Time      `json:"time"`
	Owner  ProjectID `json:"owner,omitempty"`
	Result Result    `json:"result"`
}

// requestTables holds the remembered results of requests.
type requestTables struct {
	requests      largeTable[RequestID, outcome]
	requestByTime btree.Map[string, RequestID] // those without an owner
	ownedByTime   btree.Map[string, RequestID] // and those with one
	ownedOf       btree.Map[string, RequestID] // owner, time, ID
	owners        ranking
}

func (requestTables) commands() []commandDef { return nil }

func (requestTables) tables() []tableDef {
	return []tableDef{
		storedLarge(23, func(t *tables) *largeTable[RequestID, outcome] { return &t.requests }, coreState.putRequest),
		derived("requests by time", func(t *tables) *btree.Map[string, RequestID] { return &t.requestByTime }),
		derived("owned requests by time", func(t *tables) *btree.Map[string, RequestID] { return &t.ownedByTime }),
		derived("requests of owners", func(t *tables) *btree.Map[string, RequestID] { return &t.ownedOf }),
		ranked("owners of requests", func(t *tables) *ranking { return &t.owners }),
	}
}

func requestKey(o *outcome) string { return key(sortable(uint64(o.Time)), string(o.ID)) }

func (s *state) putRequest(o *outcome) {
	s.t.requests.Set(o.ID, o)
	if o.Owner == "" {
		s.t.requestByTime.Set(requestKey(o), o.ID)
		return
	}
	s.t.ownedByTime.Set(requestKey(o), o.ID)
	s.t.ownedOf.Set(key(string(o.Owner), requestKey(o)), o.ID)
	s.t.owners.count(o.Owner, 1)
}

func (s *state) dropRequest(o *outcome) {
	s.t.requests.Delete(o.ID)
	if o.Owner == "" {
		s.t.requestByTime.Delete(requestKey(o))
		return
	}
	s.t.ownedByTime.Delete(requestKey(o))
	s.t.ownedOf.Delete(key(string(o.Owner), requestKey(o)))
	s.t.owners.count(o.Owner, -1)
}

// forgetRequests drops what was asked long enough ago. Beyond its bound, a request without an owner makes the oldest of its like be forgotten, and one with an owner
// the oldest of whoever has most: no project loses its own for what another one asks, unless it has as many.
func (s *state) forgetRequests(now Time) {
	old := func(id RequestID) (*outcome, bool) {
		o, _ := s.t.requests.Get(id)
		return o, o.Time.Add(requestMemory) < now
	}
	for {
		_, id, ok := s.t.requestByTime.Min()
		if !ok {
			break
		}
		o, over := old(id)
		if !over && s.t.requestByTime.Len() < maxRequests {
			break
		}
		s.dropRequest(o)
	}
	for {
		_, id, ok := s.t.ownedByTime.Min()
		if !ok {
			break
		}
		o, over := old(id)
		if !over {
			break
		}
		s.dropRequest(o)
	}
	for s.t.ownedByTime.Len() >= maxOwned {
		for id := range prefixed(&s.t.ownedOf, string(s.t.owners.most())+sep) {
			o, _ := s.t.requests.Get(id)
			s.dropRequest(o)
			break
		}
	}
}
