package cluster

import (
	"iter"
	"strings"
	"time"

	"github.com/tidwall/btree"
)

// Limits of the event log. They are part of the replicated behaviour.
const (
	// MaxLogEvents is how many events the log keeps.
	MaxLogEvents = 10_000

	// eventShare is how many events of one project may push older events of others out of a full
	// log. A project that has more loses its own oldest events instead.
	eventShare = 2_000

	// EventRetention is the age at which an event is dropped, when the next one is added.
	EventRetention = 90 * Day

	// eventIDsLost is more than the number of events that a restored or recovered log can lack.
	// The log skips so many IDs, so that no reader has seen one of the IDs that follow.
	eventIDsLost = 1_000_000_000

	// eventsDroppedAtOnce spreads the cost of choosing what to drop over several events.
	eventsDroppedAtOnce = 16
)

// ActionEventsDropped is the action of the notice that View.Events yields for dropped events.
const ActionEventsDropped = "events.dropped"

// ActionLogin is the action of a login.
const ActionLogin = "user.login"

// LogEvent is one entry of the event log: a request, or something that the cluster did by itself.
// Names are those that the user, the project and the object had at the time.
type LogEvent struct {
	ID      uint64 `json:"id"`
	Time    Time   `json:"time"`
	Action  string `json:"action"` // for example "server.reboot"
	Failed  bool   `json:"failed,omitempty"`
	Message string `json:"message,omitempty"`
	Private bool   `json:"private,omitempty"` // only administrators may read Message and Changes

	Changes *EventChanges `json:"changes,omitempty"` // what a request changed; nil: nothing is known

	User        UserID    `json:"user,omitempty"`
	UserName    string    `json:"user_name,omitempty"`
	Project     ProjectID `json:"project,omitempty"` // whose members may see the event
	ProjectName string    `json:"project_name,omitempty"`
	ObjectType  string    `json:"object_type,omitempty"`
	Object      string    `json:"object,omitempty"`
	ObjectName  string    `json:"object_name,omitempty"`

	Servers NameList `json:"servers,omitempty"` // the IDs of those that it concerns besides Object
	Cause   string   `json:"cause,omitempty"`   // of what the cluster did, such as "the drain of its host"

	Node    string `json:"node,omitempty"` // the name of the node that served the request, or of the host
	Request string `json:"request,omitempty"`
	Source  string `json:"source,omitempty"` // the client's IP address
}

// group names the share of the log that the event counts against. No project ID has a colon.
func (e *LogEvent) group() string {
	switch {
	case e.Project != "":
		return string(e.Project)
	case e.Failed && e.Request != "": // failed logins, which anybody can cause, are among these
		return "refused:"
	case e.Action == ActionLogin: // so that frequent logins do not displace changes
		return "logins:"
	case e.User != "":
		return "user:" + string(e.User)
	}
	return "cluster:"
}

// droppedEvents records the newest event that was dropped from a group.
type droppedEvents struct {
	Group string `json:"group"`
	ID    uint64 `json:"id"`
	Time  Time   `json:"time"`
}

// Two records of droppedEvents belong to no single group.
const (
	anyGroup = "any:"

	// emptyGroups stands for all groups that have no event left and are not an existing project, so
	// that the number of records is limited by the number of events and projects.
	emptyGroups = "empty:"
)

type eventTables struct {
	events        btree.Map[string, *LogEvent] // ID
	eventsOf      btree.Map[string, *LogEvent] // group, ID
	eventGroups   ranking
	droppedEvents btree.Map[string, *droppedEvents] // group
}

func (eventTables) commands() []commandDef {
	return []commandDef{
		op("RecordEvents", eventState.recordEvents).
			guards(ungated, keepsCopies, ignoresLock),
	}
}

func (eventTables) tables() []tableDef {
	return []tableDef{
		stored(140, func(t *tables) *btree.Map[string, *LogEvent] { return &t.events }, eventState.putEvent),
		stored(141, func(t *tables) *btree.Map[string, *droppedEvents] { return &t.droppedEvents }, eventState.putDroppedEvents),
		derived("events of groups", func(t *tables) *btree.Map[string, *LogEvent] { return &t.eventsOf }),
		ranked("groups of events", func(t *tables) *ranking { return &t.eventGroups }),
	}
}

func (s eventState) putEvent(e *LogEvent) {
	id, group := sortable(e.ID), e.group()
	s.t.events.Set(id, e)
	s.t.eventsOf.Set(group+sep+id, e)
	s.t.eventGroups.count(ProjectID(group), 1)
}

func (s eventState) putDroppedEvents(d *droppedEvents) { s.t.droppedEvents.Set(d.Group, d) }

// logsEvents reports whether Apply writes the event log.
func (t *tables) logsEvents() bool { return t.nodes.Len() > 0 && t.allKnow(commandSet13) }

func (t *tables) lastEventID() uint64 {
	if _, e, ok := t.events.Max(); ok {
		return e.ID
	}
	return 0
}

// addEvent appends an event to the log. If the event has an ID, that is the number of IDs to skip.
// The newest event is never dropped, because the next ID follows from it.
func (s eventState) addEvent(e *LogEvent) {
	e.ID, e.Time = s.t.lastEventID()+1+e.ID, s.t.meta.Time
	s.putEvent(e)
	for {
		_, oldest, _ := s.t.events.Min()
		expired := oldest.Time.Add(EventRetention) < e.Time
		if !expired && s.t.events.Len() <= MaxLogEvents {
			return
		}
		largest := s.t.eventGroups.most()
		if n, _ := s.t.eventGroups.counts.Get(largest); !expired && n > eventShare {
			s.dropEvents(string(largest), eventsDroppedAtOnce)
		} else {
			s.dropEvents(oldest.group(), 1)
		}
	}
}

// dropEvents drops the n oldest events of a group, which has at least so many.
func (s eventState) dropEvents(group string, n int) {
	oldest := make([]*LogEvent, 0, eventsDroppedAtOnce)
	for e := range prefixed(&s.t.eventsOf, group+sep) {
		if oldest = append(oldest, e); len(oldest) == n {
			break
		}
	}
	for _, e := range oldest {
		id := sortable(e.ID)
		s.t.events.Delete(id)
		s.t.eventsOf.Delete(group + sep + id)
	}
	s.t.eventGroups.count(ProjectID(group), -n)
	_, exists := s.t.projects.Get(ProjectID(group))
	if _, left := s.t.eventGroups.counts.Get(ProjectID(group)); !left && !exists {
		s.t.droppedEvents.Delete(group)
		group = emptyGroups
	}
	last := oldest[n-1]
	for _, g := range [...]string{group, anyGroup} {
		if d, ok := s.t.droppedEvents.Get(g); !ok || d.ID < last.ID {
			s.putDroppedEvents(&droppedEvents{Group: g, ID: last.ID, Time: last.Time})
		}
	}
}

// LastEventID returns the ID of the newest event, or 0 if there is none.
func (v *View) LastEventID() uint64 { return tablesOf(v).lastEventID() }

// EventsDropped returns a notice if events with an ID above after may have been dropped, and
// otherwise nil. An empty project stands for the whole log. The notice has the action
// ActionEventsDropped, and the ID and time of the newest such event.
func (v *View) EventsDropped(project ProjectID, after uint64) *LogEvent {
	groups := []string{anyGroup}
	if _, exists := tablesOf(v).projects.Get(project); exists {
		groups = []string{string(project)}
	} else if project != "" {
		groups = []string{string(project), emptyGroups}
	}
	var notice *LogEvent
	for _, g := range groups {
		if d, ok := tablesOf(v).droppedEvents.Get(g); ok && d.ID > after {
			after = d.ID
			notice = &LogEvent{
				ID: d.ID, Time: d.Time, Action: ActionEventsDropped, Failed: true,
				Message: "Some events up to this ID were dropped from the log before they were read.",
			}
		}
	}
	return notice
}

// eventIndex returns the table that holds a project's events, and the prefix of their keys.
func eventIndex(v *View, project ProjectID) (*btree.Map[string, *LogEvent], string) {
	if project == "" {
		return &tablesOf(v).events, ""
	}
	return &tablesOf(v).eventsOf, string(project) + sep
}

// Events yields the events with an ID above after, oldest first: those of one project, or all if
// project is empty. If some of them were dropped, the notice of EventsDropped comes at its place in
// the order. A reader that resumes from the last ID that it received therefore cannot miss it.
//
//go:noinline
func (v *View) Events(project ProjectID, after uint64) iter.Seq[*LogEvent] {
	return func(yield func(*LogEvent) bool) {
		index, prefix := eventIndex(v, project)
		notice, more := v.EventsDropped(project, after), true
		index.Ascend(prefix+sortable(after), func(k string, e *LogEvent) bool {
			if !strings.HasPrefix(k, prefix) {
				return false
			}
			if notice != nil && notice.ID < e.ID {
				more, notice = yield(notice), nil
			}
			more = more && (e.ID == after || yield(e))
			return more
		})
		if more && notice != nil {
			yield(notice)
		}
	}
}

// EventsBefore yields the events with an ID below before, newest first: those of one project, or
// all if project is empty.
//
//go:noinline
func (v *View) EventsBefore(project ProjectID, before uint64) iter.Seq[*LogEvent] {
	return func(yield func(*LogEvent) bool) {
		index, prefix := eventIndex(v, project)
		index.Descend(prefix+sortable(before), func(k string, e *LogEvent) bool {
			return strings.HasPrefix(k, prefix) && (e.ID == before || yield(e))
		})
	}
}

// EventJSON is an event as the API and webhooks show it.
type EventJSON struct {
	ID        uint64    `json:"id"`
	Time      time.Time `json:"time"`
	Action    string    `json:"action"`
	Result    string    `json:"result"` // "succeeded" or "failed"
	Message   string    `json:"message,omitempty"`
	User      EventRef  `json:"user,omitzero"`
	Project   EventRef  `json:"project,omitzero"`
	Object    EventRef  `json:"object,omitzero"`
	Node      string    `json:"node,omitempty"`
	Source    string    `json:"source,omitempty"`
	RequestID string    `json:"request_id,omitempty"`

	Changes *EventChanges `json:"changes,omitempty"`

	Sentence string   `json:"sentence"`          // what happened, for people; the package eventtext writes it
	Details  string   `json:"details,omitempty"` // Message and Changes, for people
	Cause    string   `json:"cause,omitempty"`
	Servers  []string `json:"servers,omitempty"`
}

// EventRef names the user, the project or the object of an event. Only objects have a Type.
type EventRef struct {
	Type string `json:"type,omitempty"`
	ID   string `json:"id"`
	Name string `json:"name"`
}

// Result returns "succeeded" or "failed".
func (e *LogEvent) Result() string {
	if e.Failed {
		return "failed"
	}
	return "succeeded"
}

// JSON returns the event for a reader. Only administrators see nodes, client addresses, and
// the message and the changes of a private event.
func (e *LogEvent) JSON(admin bool) EventJSON {
	j := EventJSON{
		ID: e.ID, Time: e.Time.Std().Truncate(time.Millisecond), Action: e.Action, Result: e.Result(), RequestID: e.Request,
		User:    EventRef{ID: string(e.User), Name: e.UserName},
		Project: EventRef{ID: string(e.Project), Name: e.ProjectName},
		Object:  EventRef{Type: e.ObjectType, ID: e.Object, Name: e.ObjectName},
		Cause:   e.Cause, Servers: e.Servers.Names(),
	}
	if admin || !e.Private {
		j.Message, j.Changes = e.Message, e.Changes
	}
	if admin {
		j.Node, j.Source = e.Node, e.Source
	}
	return j
}
