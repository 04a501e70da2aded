package clusterapi

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/health"
)

// statusTotals adds up the servers, or the detached volumes, that are not disposable.
type statusTotals struct {
	ordered bool // one of them has a start order

	all, offSite, tested int
	uncopied             int // that have a recent backup, but no recent off-site copy
	hostLoss, allLoss    lossTotals
}

// lossTotals has the number of those with each outcome, and the oldest data that would be restored.
type lossTotals map[health.Outcome]struct {
	count  int
	oldest cluster.Time
}

func (t lossTotals) add(l health.Loss) {
	sum := t[l.Outcome]
	sum.count, sum.oldest = sum.count+1, cmp.Or(min(sum.oldest, l.Since), sum.oldest, l.Since)
	t[l.Outcome] = sum
}

func (t *statusTotals) add(j *health.Judge, r *health.Report) {
	if r.Disposable {
		return
	}
	if t.all++; t.all == 1 {
		t.hostLoss, t.allLoss = lossTotals{}, lossTotals{}
	}
	t.ordered = t.ordered || r.Ordered
	t.hostLoss.add(r.HostLoss)
	t.allLoss.add(r.ClusterLoss)
	if !j.IsOld(r.OffSiteCopy) {
		t.offSite++
	} else if !j.IsOld(r.LastBackup) {
		t.uncopied++
	}
	if r.Test.Passed {
		t.tested++
	}
}

// outcomeText continues "2 servers would".
type outcomeText struct {
	health.Outcome
	text string
}

// lossSentences has a sentence for each outcome that some of the servers or volumes have.
func (r *statusReport) lossSentences(t lossTotals, noun string, texts ...outcomeText) string {
	var all strings.Builder
	for _, o := range texts {
		sum := t[o.Outcome]
		if sum.count == 0 {
			continue
		}
		if fmt.Fprintf(&all, "%s would %s", counted(sum.count, noun), o.text); o.Outcome == health.Restore {
			all.WriteString(", and lose up to " + r.ageLimit(sum.oldest) + " of changes")
		}
		all.WriteString(". ")
	}
	return all.String()
}

// ageLimit returns the time since some moment, rounded up to the unit in which it is shown.
func (r *statusReport) ageLimit(since cluster.Time) string {
	age, unit := r.now.Sub(since.Std()), time.Minute
	if age >= 2*cluster.Day {
		unit = cluster.Day
	} else if age >= 2*time.Hour {
		unit = time.Hour
	}
	return periodText((age + unit - 1).Truncate(unit))
}

const losesDisk = "lose a disk that has no backup"

func (r *statusReport) hostLoss() string {
	wait := r.view.Settings().Lease.Dead + time.Second - 1
	var order string
	if r.servers.ordered {
		order = ", or later if their start order says so"
	}
	return strings.TrimSpace(r.outageSentences(r.servers.hostLoss, r.volumes.hostLoss,
		fmt.Sprintf("begin to restart within %d s, with all data", wait/time.Second)+order))
}

// outageSentences describes the loss of a host or a zone.
func (r *statusReport) outageSentences(servers, volumes lossTotals, failsOver string) string {
	return r.lossSentences(servers, "server",
		outcomeText{health.FailsOver, failsOver},
		outcomeText{health.Unknown, "depend on shared storage, which may or may not survive"},
		outcomeText{health.Intact, "stay down until evacuated, with all data"},
		outcomeText{health.Restore, "stay down until restored"},
		outcomeText{health.Partial, losesDisk},
		outcomeText{health.Lost, "stay down, with no backup to restore"},
	) + r.lossSentences(volumes, "detached volume",
		outcomeText{health.Intact, "keep all data"}, outcomeText{health.Restore, "need a restore"}, outcomeText{health.Lost, "be lost"})
}

func (r *statusReport) clusterLoss() string {
	texts := []outcomeText{{health.Restore, "need a restore"}, {health.Partial, losesDisk}, {health.Lost, "be lost"}}
	return strings.TrimSpace(r.lossSentences(r.servers.allLoss, "server", texts...) + r.lossSentences(r.volumes.allLoss, "detached volume", texts...))
}
