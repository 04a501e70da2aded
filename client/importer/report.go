package importer

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/importjob"
)

type importReport = importjob.Report[clusterapi.ImportPreview, cluster.ImportJobMachine]

// importReporter tells a node what its import does. Each note that is written to it becomes the step of
// the current machine. On the command line it is nil, and begin, wait and end do nothing.
type importReporter struct {
	mu      sync.Mutex
	to      *json.Encoder
	current cluster.ImportJobMachine
}

func (r *importReporter) send(report importReport) {
	r.mu.Lock()
	defer r.mu.Unlock()
	_ = r.to.Encode(report) // Without the node, the import is stopping.
}

func (r *importReporter) update(change func(*cluster.ImportJobMachine)) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	before := r.current
	if change(&r.current); r.current != before {
		_ = r.to.Encode(importReport{Machine: &r.current}) // As in send.
	}
}

func (r *importReporter) set(p *importPlan, status, message string) {
	r.update(func(m *cluster.ImportJobMachine) {
		if *m = (cluster.ImportJobMachine{ID: p.ID, Name: p.name, Status: status, Message: message}); p.server != nil {
			m.Server = cluster.InstanceID(p.server.ID)
		}
	})
}

func (r *importReporter) begin(p *importPlan) { r.set(p, cluster.ImportRunning, "") }

func (r *importReporter) wait(p *importPlan) {
	r.set(p, cluster.ImportWaiting, "It is copied. Shut it down at the source to finish its import.")
}

func (r *importReporter) end(p *importPlan, err error) {
	if err == nil {
		r.set(p, cluster.ImportSucceeded, strings.Join(p.conversion.notes, " "))
		return
	}
	// A stop is no failure, but its cleanup can be. Some readers pass the cause on only as text.
	failures := slices.DeleteFunc(strings.Split(err.Error(), "\n"), func(line string) bool { return strings.Contains(line, context.Canceled.Error()) })
	if len(failures) > 0 {
		r.set(p, cluster.ImportFailed, inFormWords(strings.Join(failures, "; "))[0])
	}
}

// inFormWords replaces advice about flags with that for the web UI's form.
func inFormWords(texts ...string) (all []string) {
	words := strings.NewReplacer(
		"give --ip or --no-port-security", "choose the option for that, or an unmanaged network",
		" See --security-group.", "",
		"a run without --convert", "an import without the conversion",
		"Give --windows-ip for each static address", "Note its static addresses, and set them again on the console")
	for _, text := range texts {
		all = append(all, words.Replace(text))
	}
	return all
}

// Step implements terminal.Stepper.
func (r *importReporter) Step(text string, percent int) {
	r.update(func(m *cluster.ImportJobMachine) {
		if m.Status == cluster.ImportRunning {
			m.Message, m.Progress = text, percent
		}
	})
}

func (r *importReporter) Write(note []byte) (int, error) {
	r.Step(strings.TrimSpace(string(note)), 0)
	return len(note), nil
}
