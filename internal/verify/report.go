package verify

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// The results of a Finding.
const (
	OK      = "ok"
	warning = "warning"
	failed  = "failed"
	skipped = "skipped"
)

// The states of a Report besides Failed.
const (
	Running   = "running"
	Passed    = "passed"
	Cancelled = "cancelled"
)

// Finding is the result of one check.
type Finding struct {
	Check   string `json:"check"`
	Subject string `json:"subject"` // a host, a network or a pool
	Result  string `json:"result"`
	Detail  string `json:"detail"`         // a figure, or what is wrong
	Cure    string `json:"cure,omitempty"` // of every failure
}

// Report is how far a run is. Findings are only ever appended.
type Report struct {
	State    string     `json:"state"`
	Step     string     `json:"step,omitempty"` // while it is running
	Asks     bool       `json:"asks,omitempty"` // Step asks a person to do something
	Started  time.Time  `json:"started"`
	Finished *time.Time `json:"finished"`
	Findings []Finding  `json:"findings"`
}

// Report returns the state of the run. It may be called at any time.
func (r *Run) Report() Report {
	r.mu.Lock()
	defer r.mu.Unlock()
	report := r.report
	report.Findings = slices.Clip(report.Findings)
	return report
}

func (r *Run) step(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report.Step, r.report.Asks = fmt.Sprintf(format, args...), false
}

func (r *Run) ask(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report.Step, r.report.Asks = fmt.Sprintf(format, args...), true
}

// add records findings, unless the run was cancelled. They would then describe only that.
func (r *Run) add(findings ...Finding) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.life.Err() == nil {
		r.report.Findings = append(r.report.Findings, findings...)
	}
}

func (r *Run) finish(cleanup *Finding) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := &r.report
	if cleanup != nil {
		p.Findings = append(p.Findings, *cleanup)
	}
	p.State, p.Step, p.Finished = Passed, "", new(time.Now().UTC())
	if slices.ContainsFunc(p.Findings, func(f Finding) bool { return f.Result == failed }) {
		p.State = failed
	} else if r.life.Err() != nil {
		p.State = Cancelled
	}
}

// someOf lists the first few of some hosts, and counts the others.
func someOf(names []string) string {
	const most = 8
	if more := len(names) - most; more > 1 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), more)
	}
	return strings.Join(names, ", ")
}
