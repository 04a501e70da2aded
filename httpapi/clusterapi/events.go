package clusterapi

import (
	"cmp"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/eventtext"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/usertext"
)

// defaultEventLimit is the size of a page of events unless the request names another.
const defaultEventLimit = 100

// maxEventWords limits a search for text.
const maxEventWords = 16

// Events is a page of the event log.
type Events struct {
	Events []cluster.EventJSON `json:"events"`

	// LastID is the ID of the newest event in the log. A stream that starts after it misses nothing
	// that happened after this page was read.
	LastID uint64 `json:"last_id"`

	// Dropped says that events after the ID in the parameter "after" were dropped from the log. On the
	// last page of one server's history, it says that some from the server's lifetime were.
	Dropped bool `json:"dropped,omitempty"`

	// Earlier continues the last page of one server's history with the requests that the log no longer has.
	// They come from Nova's actions, and have the ID 0.
	Earlier []cluster.EventJSON `json:"earlier,omitempty"`
}

// eventQuery selects events.
type eventQuery struct {
	admin   bool
	project cluster.ProjectID           // "": all events
	only    map[cluster.InstanceID]bool // as in call

	history *serverHistory // nil: the events of any object

	object, objectType, user, result string
	actions                          []string     // prefixes; none: all
	words                            []string     // in lower case; all must occur
	since, until                     cluster.Time // until is 0 if there is no end

	objectName, userName nameFilter // read object and user as names

	after, before, limit uint64
	forward              bool // "after" was given
	follow               bool

	sent uint64 // the last ID that a stream has sent; math.MaxUint64 before the first
}

// matches reports whether an event passes the filters. The notice of dropped events passes those
// that the dropped events could have passed.
func (q *eventQuery) matches(view *cluster.View, e *cluster.LogEvent) bool {
	hidden := q.only != nil && e.Action != cluster.ActionEventsDropped && (e.ObjectType != "server" || !q.only[cluster.InstanceID(e.Object)])
	if e.Time < q.since || hidden {
		return false
	}
	begins := func(prefix string) bool { return strings.HasPrefix(e.Action, prefix) }
	return e.Action == cluster.ActionEventsDropped || (len(q.actions) == 0 || slices.ContainsFunc(q.actions, begins)) &&
		(q.object == "" || q.object == e.Object || q.objectName.matches(e) || HasShortID(e.Object, q.object)) &&
		(q.history == nil || q.history.has(e)) &&
		(q.objectType == "" || q.objectType == e.ObjectType) &&
		(q.user == "" || q.user == string(e.User) || q.userName.matches(e)) &&
		(q.result == "" || q.result == e.Result()) &&
		(q.until == 0 || e.Time-e.Time%cluster.Time(time.Millisecond) <= q.until) && q.hasWords(view, e)
}

// hasWords searches only what the caller may see of an event.
func (q *eventQuery) hasWords(view *cluster.View, e *cluster.LogEvent) bool {
	if len(q.words) == 0 {
		return true
	}
	j := q.render(view, e)
	if j.Cause != "" { // as the web UI shows it
		j.Cause = "Cause: " + j.Cause + "."
	}
	text := strings.ToLower(strings.Join([]string{
		j.Action, j.Message, strings.ReplaceAll(j.Changes.String(), " -> ", " -> → "), j.User.Name, j.User.ID, j.Project.Name, j.Object.Name, j.Object.ID, j.Node, j.Source, j.RequestID,
		j.Sentence, j.Details, j.Cause, j.Result, serverNames(view, e.Project, j.Servers),
	}, "\n"))
	return !slices.ContainsFunc(q.words, func(word string) bool { return !strings.Contains(text, word) })
}

// readSearch reads the period and the words of a request.
func (q *eventQuery) readSearch(v url.Values) error {
	for i, to := range []*cluster.Time{&q.since, &q.until} {
		name := []string{"since", "until"}[i]
		if text := v.Get(name); text != "" {
			t, err := time.Parse(time.RFC3339, text)
			if err != nil || t.Year() < 1970 || t.Year() > 2200 {
				return cluster.Errorf(cluster.Invalid, "The parameter %s must be a time such as 2026-01-31T12:00:00Z.", name).
					Plainly("Give a time in the years 1970 to 2200.")
			}
			*to = max(cluster.At(t), 1)
		}
	}
	switch q.words = strings.Fields(strings.ToLower(v.Get("q"))); {
	case len(q.words) > maxEventWords:
		return cluster.Errorf(cluster.Invalid, "The parameter q must have at most %d words.", maxEventWords).
			Plainly("Search for at most %d words.", maxEventWords)
	case q.until != 0 && q.follow:
		return cluster.Errorf(cluster.Invalid, "The parameter until cannot be used with follow.")
	case q.until != 0 && q.until < q.since:
		return cluster.Errorf(cluster.Invalid, "The parameter until must not be before since.").
			Plainly("The period must not end before it begins.")
	}
	return nil
}

// eventQueryOf reads the parameters of a request. resume is the header Last-Event-ID.
func eventQueryOf(v url.Values, resume string) (*eventQuery, error) {
	q := &eventQuery{
		project: cluster.ProjectID(v.Get("project")), object: v.Get("object"), user: v.Get("user"),
		result: strings.ToLower(v.Get("result")), before: math.MaxUint64, limit: defaultEventLimit,
	}
	invalid := func(name, want string) error {
		return cluster.Errorf(cluster.Invalid, "The parameter %s must be %s.", name, want)
	}
	var err error
	if q.actions, err = rest.ActionPrefixes(v["action"]...); err != nil {
		return nil, err
	}
	if text := strings.TrimSpace(v.Get("type")); text != "" {
		types, err := rest.ActionPrefixes(text + ".")
		if err != nil || len(types) != 1 {
			return nil, invalid("type", "one type of object, such as server or volume")
		}
		q.objectType = strings.TrimSuffix(types[0], ".")
	}
	if q.follow, err = usertext.Bool(cmp.Or(v.Get("follow"), "false")); err != nil {
		return nil, invalid("follow", "true or false")
	}
	after := v.Get("after")
	if q.follow {
		after = cmp.Or(resume, after) // a browser reconnects to the same URL
	}
	q.forward = after != ""
	if q.after, err = strconv.ParseUint(cmp.Or(after, "0"), 10, 64); err != nil {
		return nil, invalid("after (or the header Last-Event-ID)", "the ID of an event")
	}
	if text := v.Get("before"); text != "" {
		if q.before, err = strconv.ParseUint(text, 10, 64); err != nil || q.follow {
			return nil, invalid("before", "the ID of an event, and cannot be used with follow")
		}
	}
	if text := v.Get("limit"); text != "" {
		if q.limit, err = strconv.ParseUint(text, 10, 64); err != nil || q.limit == 0 || q.limit > cluster.MaxLogEvents {
			return nil, invalid("limit", "a number from 1 to "+strconv.Itoa(cluster.MaxLogEvents))
		}
	}
	if err := q.readSearch(v); err != nil {
		return nil, err
	}
	if q.result != "" && q.result != "succeeded" && q.result != "failed" {
		return nil, invalid("result", "succeeded or failed")
	}
	return q, nil
}

// readEventQuery reads the query and limits it to what the caller may see.
func (c *call) readEventQuery() (*eventQuery, error) {
	q, err := eventQueryOf(c.r.URL.Query(), c.r.Header.Get("Last-Event-ID"))
	if err != nil {
		return nil, err
	}
	if err := c.readView(); err != nil {
		return nil, err
	}
	q.admin, q.only = c.admin, c.only
	switch {
	case q.after > c.view.LastEventID():
		return nil, cluster.Errorf(cluster.Conflict, "There is no event %d yet. The newest is %d.", q.after, c.view.LastEventID())
	case c.admin && q.project != "":
		q.project, err = c.findPastProject(string(q.project), nil)
	case c.admin:
	case q.project != "" && q.project != c.project && !c.isOwnProject(string(q.project)):
		err = cluster.Errorf(cluster.Forbidden, "Only administrators may see the events of another project.")
	default:
		q.project = c.project
	}
	if ref := c.r.URL.Query().Get("server"); ref != "" && err == nil {
		q.history = q.historyOf(c.view, ref)
	}
	q.objectName = newNameFilter(c.view, q.project, q.object, objectNameOf)
	q.userName = newNameFilter(c.view, q.project, q.user, userNameOf)
	return q, err
}

var ListEvents = httpRoute[None, Events]("GET /events?limit&before&after&since&until&q&server&object&user&project&type&action&result&follow",
	forGrantees, classRead, (*call).events,
	spec{noBarrier: true, summary: "List or stream events", doc: "events.md"})

func (c *call) events() error {
	q, err := c.readEventQuery()
	if err != nil {
		return err
	}
	if !q.follow {
		rendered := int(q.limit)
		if len(q.words) > 0 { // A search renders each event that it looks at.
			rendered = cluster.MaxLogEvents
		}
		if err := rest.AdmitList(c.r, rendered); err != nil {
			return err
		}
		return c.reply(q.page(c.view), nil)
	}
	if !q.forward && q.since == 0 {
		q.after = c.view.LastEventID()
	}
	return c.streamEvents(q)
}

func (q *eventQuery) page(view *cluster.View) Events {
	page := Events{Events: []cluster.EventJSON{}, LastID: view.LastEventID()}
	events := view.EventsBefore(q.project, q.before)
	if q.forward {
		events = view.Events(q.project, q.after)
		notice := view.EventsDropped(q.project, q.after)
		page.Dropped = notice != nil && q.matches(view, notice)
	}
	for e := range events {
		if e.ID >= q.before || uint64(len(page.Events)) == q.limit {
			break
		}
		if q.matches(view, e) {
			page.Events = append(page.Events, q.render(view, e))
		}
	}
	if q.history != nil && !q.forward && uint64(len(page.Events)) < q.limit {
		page.Earlier, page.Dropped = q.earlier(view)
	}
	return page
}

// render returns an event as the caller may see it.
func (q *eventQuery) render(view *cluster.View, e *cluster.LogEvent) cluster.EventJSON {
	j := eventtext.JSON(e, q.admin)
	if e.User == "" && e.UserName == "" {
		j.Message = rest.EventMessageFor(view, q.admin, j.Message)
	} else {
		j.Message = rest.MessageFor(view, q.admin, j.Message)
	}
	j.Details = eventtext.Details(&j, func(id string) string { return nameFor(view, q.admin, e.Project, id) })
	return j
}
