package lognames

import (
	"cmp"
	"context"
	"log/slog"
	"reflect"
	"slices"
	"sync/atomic"

	"github.com/kilonova/kilonova/cluster"
)

const suffix = "_name"

// The keys under which a string of any type is looked up as an ID. Raft uses "id", "peer" and
// "server-id" for node IDs, and a domain is logged by the ID of its instance.
var (
	nodeKeys     = []string{"node", "leader", "peer", "from", "to", "on", "id", "server-id", "leader-id"}
	instanceKeys = []string{"instance", "server", "domain"}
)

// Handler is a slog.Handler that adds names to records and passes them to another handler.
type Handler struct {
	next slog.Handler
	view *atomic.Pointer[func() *cluster.View] // shared with the handlers derived from this one

	// with holds the attributes that WithAttrs added to the current group. Their names are looked up
	// for each record, because a logger can be older than the view or than a rename.
	with []slog.Attr
}

// New returns a Handler that writes to next.
func New(next slog.Handler) *Handler {
	return &Handler{next: next, view: new(atomic.Pointer[func() *cluster.View])}
}

// SetView sets the source of names for this handler and for all that are derived from it, before or
// after the call. view must not block or log.
func (h *Handler) SetView(view func() *cluster.View) { h.view.Store(&view) }

func (h *Handler) currentView() *cluster.View {
	if view := h.view.Load(); view != nil {
		return (*view)()
	}
	return nil
}

// Enabled implements slog.Handler.
func (h *Handler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.next.Enabled(ctx, level)
}

// WithAttrs implements slog.Handler.
func (h *Handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &Handler{next: h.next.WithAttrs(attrs), view: h.view, with: slices.Concat(h.with, attrs)}
}

// WithGroup implements slog.Handler. Attributes cannot be added outside a group once it is open, so
// the earlier attributes get the names that are known at this point.
func (h *Handler) WithGroup(name string) slog.Handler {
	if name == "" {
		return h
	}
	next := h.next
	if view := h.currentView(); view != nil {
		next = next.WithAttrs(namesOf(view, h.with, nil))
	}
	return &Handler{next: next.WithGroup(name), view: h.view}
}

// Handle implements slog.Handler.
func (h *Handler) Handle(ctx context.Context, r slog.Record) error {
	view := h.currentView()
	if view == nil {
		return h.next.Handle(ctx, r)
	}
	attrs := make([]slog.Attr, 0, r.NumAttrs())
	for a := range r.Attrs {
		attrs = append(attrs, a)
	}
	out := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	out.AddAttrs(namesOf(view, h.with, attrs)...)
	out.AddAttrs(withNames(view, attrs, h.with)...)
	return h.next.Handle(ctx, out)
}

// namesOf returns only the name attributes for attrs. others are the other attributes of the group.
func namesOf(view *cluster.View, attrs, others []slog.Attr) []slog.Attr {
	var names []slog.Attr
	for _, a := range attrs {
		if name, ok := nameOf(view, a); ok && !hasKey(name.Key, attrs, others) {
			names = append(names, name)
		}
	}
	return names
}

// withNames returns attrs with each name after its ID. others are the other attributes of the group.
func withNames(view *cluster.View, attrs, others []slog.Attr) []slog.Attr {
	out := make([]slog.Attr, 0, len(attrs)+2)
	for _, a := range attrs {
		if a.Value = a.Value.Resolve(); a.Value.Kind() == slog.KindGroup {
			a.Value = slog.GroupValue(withNames(view, a.Value.Group(), nil)...)
		}
		out = append(out, a)
		if name, ok := nameOf(view, a); ok && !hasKey(name.Key, attrs, others) {
			out = append(out, name)
		}
	}
	return out
}

func hasKey(key string, attrs, others []slog.Attr) bool {
	is := func(a slog.Attr) bool { return a.Key == key }
	return slices.ContainsFunc(attrs, is) || slices.ContainsFunc(others, is)
}

// nameOf returns the name attribute for a, if a holds an ID that the view knows.
func nameOf(view *cluster.View, a slog.Attr) (slog.Attr, bool) {
	if kind := a.Value.Kind(); kind != slog.KindString && kind != slog.KindAny {
		return slog.Attr{}, false
	}
	var name string
	switch v := a.Value.Any().(type) {
	case cluster.NodeID:
		name = nodeName(view, v)
	case cluster.InstanceID:
		name = instanceName(view, v)
	case []cluster.NodeID:
		names, known := nodeNames(view, v)
		return slog.Any(a.Key+suffix, names), known
	default:
		switch s := reflect.ValueOf(v); {
		case s.Kind() != reflect.String:
		case slices.Contains(nodeKeys, a.Key):
			name = nodeName(view, cluster.NodeID(s.String()))
		case slices.Contains(instanceKeys, a.Key):
			name = instanceName(view, cluster.InstanceID(s.String()))
		}
	}
	if name == "" {
		return slog.Attr{}, false
	}
	return slog.String(a.Key+suffix, name), true
}

func nodeName(view *cluster.View, id cluster.NodeID) string {
	if n, ok := view.Node(id); ok {
		return n.Name
	}
	return ""
}

// nodeNames returns the name of each node, or its ID if it is unknown, and whether any is known.
func nodeNames(view *cluster.View, ids []cluster.NodeID) (names []string, known bool) {
	for _, id := range ids {
		name := nodeName(view, id)
		names, known = append(names, cmp.Or(name, string(id))), known || name != ""
	}
	return names, known
}

func instanceName(view *cluster.View, id cluster.InstanceID) string {
	if in, ok := view.Instance(id); ok {
		return in.Spec.Name
	}
	return ""
}
