package cluster

import (
	"cmp"
	"slices"
	"unicode"
)

// MaxReportedEvents is how many events one RecordEvents may hold.
const MaxReportedEvents = 256

// Audit says who asked for what. A command carries it to Apply, which adds the names and the
// command's result and stores a LogEvent. Apply shortens text that is too long and never refuses a
// command because of its Audit.
type Audit struct {
	Action     string `json:"action"`
	ObjectType string `json:"type,omitempty"`
	Object     string `json:"object,omitempty"` // an ID, or the name of a node or a webhook
	Detail     string `json:"detail,omitempty"` // the message of the event if the request succeeds

	// Create says that the objects are those in the command's result; each gets an event. If the
	// command creates no object of the type, it only prepares the request and gets no event.
	Create bool `json:"create,omitempty"`

	User     UserID    `json:"user,omitempty"`
	UserName string    `json:"user_name,omitempty"` // used if the state has no such user
	Project  ProjectID `json:"project,omitempty"`   // the scope of the user's token
	Admin    bool      `json:"admin,omitempty"`

	Node    string `json:"node,omitempty"` // a name
	Request string `json:"request,omitempty"`
	Source  string `json:"source,omitempty"`

	// Server is one that the request names beside its object. Its history then has the event, even
	// if the request is refused and so has no object.
	Server InstanceID `json:"server,omitempty" since:"20"`
}

// RecordEvents adds events that no other command carries, such as those of refused requests.
type RecordEvents struct {
	Events []ReportedEvent `json:"events"`
}

// ReportedEvent is one event of RecordEvents.
type ReportedEvent struct {
	Audit   Audit  `json:"audit"`
	Failed  bool   `json:"failed,omitempty"`
	Message string `json:"message,omitempty"` // why it failed

	// Unless names a command whose outcome its proposer did not learn. If that command has stored
	// its own event, this one is skipped.
	Unless RequestID `json:"unless,omitempty"`
}

func (*RecordEvents) Kind() Kind { return 350 }

func (s eventState) recordEvents(o *RecordEvents) ([]string, *Error) {
	if !s.t.logsEvents() {
		return nil, Errorf(Conflict, "Events cannot be recorded until all nodes are upgraded.")
	}
	if err := checkAmount("The number of events", int64(len(o.Events)), 0, MaxReportedEvents); err != nil {
		return nil, err
	}
	for i := range o.Events {
		r := &o.Events[i]
		if done, ok := s.t.requests.Get(r.Unless); ok && done.Result.Audited {
			continue
		}
		e := s.auditEvent(&r.Audit, s.t.describeObject(r.Audit.ObjectType, r.Audit.Object))
		if r.Failed {
			e.Failed, e.Message = true, eventText(r.Message, maxText)
		}
		s.addEvent(e)
	}
	return nil, nil
}

// audit stores the events of a command that was just applied, and reports whether there were any.
// before is the object as it was before the command, which may have deleted it.
func (s eventState) audit(a *Audit, before eventObject, r *Result) bool {
	switch {
	case r.Err != nil && r.Err.Code == Stale: // the proposer repeats the command
		return false
	case r.Err != nil:
		e := s.auditEvent(a, before)
		e.Failed, e.Message = true, eventText(r.Err.Message, maxText)
		s.addEvent(e)
		return true
	case !a.Create:
		after := s.t.auditedObject(a, a.Object)
		changes := changesBetween(before.values, after.values)
		servers := slices.Concat(before.servers, after.servers)
		for _, id := range r.IDs[:min(len(r.IDs), maxEventServers)] { // such as the server that a restore creates
			servers = append(servers, InstanceID(id))
		}
		if after.found {
			before = after
		}
		before.servers = servers
		s.addChangeEvent(a, before, changes)
		return true
	}
	if s.t.objectTypeNamed(a.ObjectType).find == nil {
		if len(r.IDs) > 0 {
			before.id = r.IDs[0]
		}
		s.addChangeEvent(a, before, changesBetween(before.values, s.t.auditedObject(a, before.id).values))
		return true
	}
	stored := false
	for _, id := range r.IDs {
		if created := s.t.auditedObject(a, id); created.found {
			s.addChangeEvent(a, created, changesBetween(nil, created.values))
			stored = true
		}
	}
	return stored
}

// addChangeEvent stores the event of a request that succeeded. Like the name, the values of another
// project's object are left out.
func (s eventState) addChangeEvent(a *Audit, o eventObject, changes *EventChanges) {
	e := s.auditEvent(a, o)
	if e.Private || e.Project == "" || e.Project == o.owner {
		e.Changes = changes
	}
	s.addEvent(e)
}

// auditEvent builds the event of a request and decides which project sees it.
//
// An administrator's request belongs to the project that owns the object, and to none if projects
// own no such objects. Any other request belongs to the caller's project. Its event names the
// object only if that project owns it, or a request for a guessed ID would reveal the name.
// Requests for a user's own objects belong to no project.
func (s eventState) auditEvent(a *Audit, o eventObject) *LogEvent {
	e := &LogEvent{
		Action: eventText(a.Action, maxID), ObjectType: eventText(a.ObjectType, maxID), Object: eventText(o.id, maxName),
		Message: eventText(a.Detail, maxText), Private: a.Admin,
		Node: eventText(a.Node, maxName), Request: eventText(a.Request, maxID), Source: eventText(a.Source, maxID),
	}
	if u, ok := s.t.users.Get(a.User); ok {
		e.User, e.UserName = u.ID, u.Name
	} else {
		e.User, e.UserName = UserID(eventText(string(a.User), maxID)), eventText(a.UserName, maxID)
	}
	project := a.Project
	switch kind := s.t.objectTypeNamed(a.ObjectType); {
	case kind.personal:
		project, e.ObjectName = "", o.name
	case a.Admin && kind.owned:
		project, e.ObjectName = cmp.Or(o.owner, a.Project), o.name
	case a.Admin:
		project, e.ObjectName = "", o.name
	case a.Project == "" || o.owner == a.Project: // only administrators see events without a project
		e.ObjectName = o.name
	}
	e.ObjectName = eventText(e.ObjectName, maxName)
	s.setEventProject(e, project)
	s.link(e, o.servers...)
	s.link(e, a.Server)
	return e
}

// setEventProject shares the strings of the project's record, to save memory.
func (s eventState) setEventProject(e *LogEvent, id ProjectID) {
	if p, ok := s.t.projects.Get(id); ok {
		e.Project, e.ProjectName = p.ID, p.Name
	} else if id != "" && checkID("Project", id) == nil {
		e.Project = id
	}
}

// eventText returns s as one line of valid UTF-8 with at most n characters.
func eventText(s string, n int) string {
	if checkRunes("", s, n, unicode.IsControl) == nil {
		return s
	}
	return OneLine(clip(s, n))
}
