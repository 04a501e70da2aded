package clusterfile

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/dryrun"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// The values of Step.Action.
const (
	Add     = "add"
	Change  = "change"
	Delete  = "delete"
	Keep    = "keep"    // nothing is done, for the reason in Text
	Blocked = "blocked" // the plan cannot be run
)

// maxCommands limits the commands of a plan, whose results are all in memory during its rehearsal.
const maxCommands = 20_000

// Step is one part of a plan.
type Step struct {
	Name   string `json:"name"`
	Action string `json:"action"`
	Text   string `json:"text"`
	Line   int    `json:"line,omitempty"` // of the file
}

// Planner plans for one request.
type Planner struct {
	Request *http.Request // of an administrator
	Root    bool          // it came over the local socket
	View    *cluster.View

	Secrets map[string]string // the contents of those of File.SecretFiles that exist
	Prune   bool

	Settings SettingsRenderer

	// Rehearsal returns the API's handlers for a fork. They must change nothing outside it.
	Rehearsal func(rest.Backend) http.Handler

	// Expired returns the backups or snapshots that a schedule's retention does not keep.
	Expired func(*cluster.View, *cluster.BackupSchedule) []cluster.BackupID
}

// Plan is what makes a cluster match a file.
type Plan struct {
	Steps []Step

	// DeletedBackups counts the backups and snapshots that the schedules keep now, and not after the plan.
	DeletedBackups int

	UnreadSecrets []string // files that do not exist, for secrets that the cluster has and keeps

	planner *Planner
	work    []work
}

// work is what a step does.
type work struct {
	name string
	do   func(*client)
}

// rehearsal is a plan in the making.
type rehearsal struct {
	Plan
	file     *File
	kinds    []*kind
	fork     *dryrun.Run
	handlers func() http.Handler

	named   map[[2]string]bool // the file's objects, by section and name
	failed  map[[2]string]bool // those that are blocked
	refused map[[2]string]bool // those of them whose requests the cluster has refused
	ids     map[[2]string]bool // those that exist, by section and ID
	listed  map[string]map[string]bool
	blocked int

	checks []func() // to run when all objects are planned
}

// errFollows marks a reference to an object whose own mistake has been reported.
var errFollows = errors.New("")

// maxRehearsals limits how often a file is rehearsed in another order.
const maxRehearsals = 4

// Plan rehearses a file on a fork of the view. It changes nothing.
//
// The order in the file does not matter. Objects are planned in the order of their names. If the
// cluster refuses some, the file is rehearsed again with those last in their sections, because the
// others may make room for them.
func (p *Planner) Plan(f *File) *Plan {
	late := map[[2]string]bool{}
	for round := 1; ; round++ {
		r, before := p.rehearse(f, late), len(late)
		maps.Copy(late, r.refused)
		if len(late) == before || round == maxRehearsals {
			return &r.Plan
		}
	}
}

func (p *Planner) rehearse(f *File, late map[[2]string]bool) *rehearsal {
	r := &rehearsal{
		Plan: Plan{Steps: []Step{}, planner: p}, file: f, kinds: allKinds(), fork: dryrun.New(p.View, nil),
		named: map[[2]string]bool{}, failed: map[[2]string]bool{}, ids: map[[2]string]bool{}, listed: map[string]map[string]bool{},
		refused: map[[2]string]bool{},
	}
	r.handlers = sync.OnceValue(func() http.Handler { return p.Rehearsal(r.fork) })
	for _, k := range r.kinds {
		k.render = p.Settings
		r.planSection(k, late)
	}
	for _, check := range r.checks {
		check()
	}
	for _, k := range slices.Backward(r.kinds) {
		if _, inFile := f.sections[k.key]; inFile && p.Prune && !k.single && r.blocked == 0 {
			r.reportKept(k, r.prune(k))
		}
	}
	r.UnreadSecrets = sorted(r.UnreadSecrets)
	return r
}

// planSection plans the objects of a kind. It makes room before it plans the late ones.
func (r *rehearsal) planSection(k *kind, late map[[2]string]bool) {
	objects, pending := r.file.sections[k.key], map[string]pair{}
	for _, o := range objects {
		_, id := k.read(r.fork.Local(), o.key.Value)
		pending[o.key.Value], r.named[[2]string{k.key, o.key.Value}], r.ids[[2]string{k.key, id}] = o, true, true
	}
	for _, o := range objects {
		if !late[[2]string{k.key, o.key.Value}] {
			r.planInOrder(k, o.key.Value, pending)
		}
	}
	if len(pending) > 0 && k.prunesEarly && r.planner.Prune && r.blocked == 0 {
		r.prune(k)
	}
	for _, o := range objects {
		if _, waits := pending[o.key.Value]; waits && k.release != nil && r.blocked == 0 {
			r.planRelease(k, o)
		}
	}
	for _, o := range objects {
		r.planInOrder(k, o.key.Value, pending)
	}
}

// planRelease plans the part of an object's change that only gives something up.
func (r *rehearsal) planRelease(k *kind, o pair) {
	have, want, id := r.presentAndBase(k, o.key.Value)
	new(decoder).value(o.value, want, "", "")
	if want = k.release(have, want); id != "" && len(differences(have, want, "", "")) > 0 {
		r.planChange(k, o, id, have, want)
	}
}

// presentAndBase returns an object as it is, or else the defaults, and the value onto which the file is read.
func (r *rehearsal) presentAndBase(k *kind, name string) (have, base reflect.Value, id string) {
	view := r.fork.Local()
	if have, id = k.read(view, name); id == "" {
		have = k.defaults(view)
	}
	if r.planner.Prune {
		return have, pruned(have, k.defaults(view)), id
	}
	base = reflect.New(k.typ).Elem()
	base.Set(have)
	return have, base, id
}

// planInOrder plans a pending object after those that it needs.
func (r *rehearsal) planInOrder(k *kind, name string, pending map[string]pair) {
	o, ok := pending[name]
	if !ok || r.blocked >= maxMistakes {
		return
	}
	delete(pending, name)
	alone := reflect.New(k.typ).Elem()
	new(decoder).value(o.value, alone, "", "")
	for _, first := range k.needs(alone) {
		r.planInOrder(k, first, pending)
	}
	if r.planObject(k, o, alone); r.fork.Accepted() > maxCommands && r.blocked < maxMistakes {
		r.block(k, name, o.key.Line, fmt.Sprintf("The file makes more than %d changes. Apply it in parts.", maxCommands))
		r.blocked = maxMistakes
	}
}

func (r *rehearsal) block(k *kind, name string, line int, text string) {
	if r.failed[[2]string{k.key, name}] = true; text != errFollows.Error() {
		r.Steps = append(r.Steps, Step{k.label(name), Blocked, text, line})
		r.blocked++
	}
}

// planObject plans an object of the file. alone has only the values that the file gives it.
func (r *rehearsal) planObject(k *kind, o pair, alone reflect.Value) {
	name := o.key.Value
	have, want, id := r.presentAndBase(k, name)
	clearRoles(want, alone)
	d := &decoder{secrets: r.planner.Secrets, checkRef: r.checkRef}
	if d.secrets == nil {
		d.secrets = map[string]string{}
	}
	d.value(o.value, want, "", "")
	r.UnreadSecrets = append(r.UnreadSecrets, d.unread...)
	asked := differences(have, want, "", "")
	for _, diff := range asked {
		if diff.rule == "fixed" && id != "" {
			d.fail(o.key, "%s is %s and cannot be changed to %s. Add another %s instead.", diff.path, diff.from, diff.to, k.noun)
		}
	}
	for _, m := range d.mistakes {
		r.block(k, name, m.Line, m.Text)
	}
	r.checkLater(k, o, want, slices.Concat(asked, differences(reflect.Zero(k.typ), alone, "", "")))
	if len(d.mistakes) == 0 && (id == "" || len(asked) > 0) {
		r.planChange(k, o, id, have, want)
	}
}

// planChange tries the requests that turn have into want, and adds their step.
func (r *rehearsal) planChange(k *kind, o pair, id string, have, want reflect.Value) {
	name, before := o.key.Value, r.fork.Local()
	do := func(c *client) { k.put(c, name, id, have, want) }
	c := r.try(do)
	got, newID := k.read(r.fork.Local(), name)
	if newID == "" {
		c.refuse("The cluster would store it under another name. Check the name for spaces.")
	}
	if c.err != nil {
		r.refused[[2]string{k.key, name}] = true
		r.block(k, name, o.key.Line, c.err.Error())
		return
	}
	r.ids[[2]string{k.key, newID}] = true
	step := Step{k.label(name), Change, describe(differences(have, got, "", ""), id == ""), o.key.Line}
	if id == "" {
		step.Action = Add
	} else if step.Text == "" {
		return
	}
	step.Text = strings.TrimSpace(strings.Join(slices.Concat([]string{step.Text}, c.notes, r.countExpired(before, id)), " "))
	if _, existed := k.read(r.planner.View, name); id != "" && existed != id { // An earlier step creates it, with another ID than here.
		do = func(c *client) {
			_, id := k.read(c.view(), name)
			k.put(c, name, id, have, want)
		}
	}
	r.Steps, r.work = append(r.Steps, step), append(r.work, work{step.Name, do})
}

// checkLater blocks an object that will lack a switch or an empty value that the file states. A handler
// takes some of those for "unchanged", and a later object can take a switch such as default away.
// Only the keys that --prune leaves are checked, because the cluster fills in some of the others.
func (r *rehearsal) checkLater(k *kind, o pair, want reflect.Value, stated []difference) {
	stated = slices.DeleteFunc(stated, func(d difference) bool {
		return d.rule != "stays" || d.to != none && d.to != "true" && d.to != "false"
	})
	if len(stated) == 0 {
		return
	}
	r.checks = append(r.checks, func() {
		got, _ := k.read(r.fork.Local(), o.key.Value)
		for _, d := range differences(got, want, "", "") {
			if r.blocked == 0 && slices.ContainsFunc(stated, func(s difference) bool { return s.path == d.path }) {
				r.block(k, o.key.Value, o.key.Line, fmt.Sprintf("After the plan, %s would be %s, and not %s.", d.path, d.from, d.to))
			}
		}
	})
}

// errLockedOut blocks a step after which the caller could not make the next request.
var errLockedOut = cluster.Errorf(cluster.Conflict, "This would end your own access as an administrator. Apply the file as root on a node.")

// try runs a step on the fork.
func (r *rehearsal) try(do func(*client)) *client {
	lazy := http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) { r.handlers().ServeHTTP(w, req) })
	c := &client{r: r.planner.Request, handlers: lazy, backend: r.fork, root: r.planner.Root, err: r.planner.Request.Context().Err()}
	if do(c); !c.root {
		access, err := r.fork.Local().CheckLogin(rest.CallerFrom(c.r.Context()).Login, cluster.At(time.Now()))
		if err != nil || !(&rest.Caller{Roles: access.Roles}).Admin() {
			c.err, r.blocked = errLockedOut, maxMistakes // All further requests would fail.
		}
	}
	return c
}

func describe(diffs []difference, added bool) string {
	var parts []string
	for _, d := range diffs {
		if added {
			parts = append(parts, d.path+": "+d.to)
		} else {
			parts = append(parts, d.path+": "+d.from+" -> "+d.to)
		}
	}
	if len(parts) == 0 {
		return ""
	}
	return strings.Join(parts, "; ") + "."
}

// countExpired adds up what a change has made expire, if the ID is that of a schedule, and says so.
func (r *rehearsal) countExpired(before *cluster.View, id string) []string {
	old, ok := before.BackupSchedule(id)
	if !ok {
		return nil
	}
	next, _ := r.fork.Local().BackupSchedule(id)
	expired := map[cluster.BackupID]bool{}
	for _, b := range r.planner.Expired(r.fork.Local(), next) {
		expired[b] = true
	}
	for _, b := range r.planner.Expired(before, old) {
		delete(expired, b)
	}
	if r.DeletedBackups += len(expired); len(expired) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("The new retention deletes %d of its %s at the next run.", len(expired), map[bool]string{false: "backups", true: "snapshots"}[old.Snapshots])}
}

// checkRef reports a name that no object has at this point of the plan, or whose object the plan deletes.
func (r *rehearsal) checkRef(section, name string) error {
	view := r.fork.Local()
	k := nodeKind()
	if i := slices.IndexFunc(r.kinds, func(k *kind) bool { return k.key == section }); i >= 0 {
		k = r.kinds[i]
	}
	_, id := k.read(view, name)
	switch _, inFile := r.file.sections[section]; {
	case id == "" && r.failed[[2]string{section, name}]:
		return errFollows
	case id == "" && r.named[[2]string{section, name}]:
		return cluster.Errorf(cluster.Invalid, "%s refers to itself, directly or through others.", k.title(name))
	case id == "":
		return cluster.Errorf(cluster.Invalid, "There is no %s %.64q.%s", k.noun, name, suggestion(name, slices.Sorted(maps.Keys(k.names(view)))))
	case !r.planner.Prune || !inFile || r.named[[2]string{section, name}]:
		return nil
	}
	if r.listed[section] == nil {
		r.listed[section] = k.names(r.planner.View)
	}
	if r.listed[section][name] {
		return cluster.Errorf(cluster.Invalid, "%s is not in the section %s, so --prune would delete it.", k.title(name), section)
	}
	return nil
}

// prune deletes the objects that a section omits. One that another of them needs can go in a later round.
// It returns why the others stay.
func (r *rehearsal) prune(k *kind) (kept map[string]error) {
	kept = map[string]error{}
	for names, progress := k.listed(r.fork.Local()), true; progress; names = slices.Sorted(maps.Keys(kept)) {
		progress = false
		clear(kept)
		for _, name := range names {
			_, id := k.read(r.fork.Local(), name)
			if id == "" || r.ids[[2]string{k.key, id}] {
				continue
			}
			do := func(c *client) { k.remove(c, id) }
			switch c := r.try(do); {
			case errors.Is(c.err, errLockedOut):
				r.block(k, name, 0, "The file omits it. "+c.err.Error())
				return nil
			case c.err != nil:
				kept[name] = c.err
			default:
				r.Steps = append(r.Steps, Step{Name: k.label(name), Action: Delete, Text: cmp.Or(strings.Join(c.notes, " "), "The file omits it.")})
				r.work, progress = append(r.work, work{k.label(name), do}), true
			}
		}
	}
	return kept
}

func (r *rehearsal) reportKept(k *kind, kept map[string]error) {
	for _, name := range slices.Sorted(maps.Keys(kept)) {
		r.Steps = append(r.Steps, Step{Name: k.label(name), Action: Keep, Text: "The file omits it, but it cannot be deleted. " + kept[name].Error()})
	}
}

// Changes counts the steps that change something.
func (p *Plan) Changes() int { return len(p.work) }

// Digest is the same for two plans that change the same.
func (p *Plan) Digest() string {
	h := sha256.New()
	for _, s := range p.Steps {
		if s.Action != Keep {
			fmt.Fprintf(h, "%q%q%q", s.Name, s.Action, s.Text)
		}
	}
	return hex.EncodeToString(h.Sum(nil))
}

// Mistake returns the first blocked step as an error, or nil.
func (p *Plan) Mistake() error {
	for _, s := range p.Steps {
		if s.Action == Blocked {
			return cluster.Errorf(cluster.Invalid, "Nothing was changed, because of line %d (%s): %s", s.Line, s.Name, s.Text)
		}
	}
	return nil
}

// Run sends the plan's requests to the cluster's handlers, and stops at the first that fails. If ctx
// ends, it completes the present step, so that no new repository is left half-made.
func (p *Plan) Run(ctx context.Context, handlers http.Handler, backend rest.Backend) error {
	if err := p.Mistake(); err != nil {
		return err
	}
	for i, w := range p.work {
		c := &client{r: p.planner.Request, handlers: handlers, backend: backend, root: p.planner.Root, err: context.Cause(ctx)}
		if w.do(c); c.err != nil {
			failure := &rest.HTTPError{Status: http.StatusConflict, Message: fmt.Sprintf(
				"%d of %d changes were made, and applying the file again makes the rest. The change to %s failed: %v", i, len(p.work), w.name, c.err)}
			if refusal := new(rest.HTTPError); errors.As(c.err, &refusal) && refusal.Status >= http.StatusInternalServerError {
				failure.Status = http.StatusServiceUnavailable
			}
			return failure
		}
	}
	return nil
}
