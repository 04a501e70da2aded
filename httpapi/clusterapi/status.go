package clusterapi

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// Status says what a failure would cost, and which protection is missing. Administrators get that of
// the cluster, and others that of their project.
type Status struct {
	OK bool `json:"ok"` // no check is a problem

	// These are sentences about the servers that are not disposable. They are empty if there are none.
	HostLoss    string `json:"host_loss"`
	ClusterLoss string `json:"cluster_loss"`

	Checks []StatusCheck `json:"checks"` // the worst first

	// Servers has the worst first, as many as the limit allows. Total counts all.
	Servers []ServerStatus `json:"servers"`
	Total   int            `json:"total"`
}

// StatusCheck is one finding about the cluster, a project or a server.
type StatusCheck struct {
	// Name is hosts, disks, failover, backups, tests, off-site, target, state, reserve, recycle-bin, mail,
	// schedule or standby.
	Name string `json:"name"`

	// Level is "ok", "gap" for protection that is not set up, or "problem" for what has failed.
	Level string `json:"level"`
	Text  string `json:"text"`
	Cure  string `json:"cure,omitempty"` // a command; its words in capitals must be replaced
}

// The values of StatusCheck.Level, the worst first.
const (
	levelProblem = "problem"
	levelGap     = "gap"
	levelOK      = "ok"
)

var levelOrder = map[string]int{levelProblem: 0, levelGap: 1, levelOK: 2}

// ServerStatus is the protection of one server.
type ServerStatus struct {
	ID      string `json:"id"`
	Name    string `json:"name"`
	Project Ref    `json:"project"`

	Level string        `json:"level"` // the worst of its gaps, or "ok"
	Gaps  []StatusCheck `json:"gaps"`

	Disposable bool   `json:"disposable"`
	Failover   string `json:"failover"` // "off", "protected", "pending" or "unprotected"

	// These give the time of the data. The off-site copy is the newest backup on a second target.
	LastBackup  *time.Time `json:"last_backup"`
	OffSiteCopy *time.Time `json:"off_site_copy"`

	NextBackup *time.Time `json:"next_backup"`
	LastTest   *time.Time `json:"last_test"`
	TestPassed bool       `json:"test_passed"`
}

func (s *server) showStatus(r *scopedRead) (any, error) {
	query := r.URL.Query()
	limit, err := strconv.Atoi(cmp.Or(query.Get("limit"), strconv.Itoa(rest.MaxPage)))
	if err != nil || limit < 0 {
		return nil, cluster.Errorf(cluster.Invalid, "The parameter limit must be a number that is not negative.")
	}
	report := &statusReport{server: s, scopedRead: r, project: r.visibleProject(), now: time.Now(), failover: s.newFailoverCheck(r.view, r.admin)}
	if text := query.Get("project_id"); text != "" {
		if report.project, err = (&backupCall{view: r.view, admin: r.admin, project: r.own}).findProject(text); err != nil {
			return nil, err
		}
	}
	servers := report.describeServers()
	report.checkServers()
	report.checkVolumes()
	report.checkSchedules()
	if r.admin {
		report.checkForks()
		report.checkStandbys()
	}
	if r.admin && report.project == "" {
		report.checkCluster()
	}
	slices.SortStableFunc(report.checks, func(a, b StatusCheck) int { return levelOrder[a.Level] - levelOrder[b.Level] })
	slices.SortFunc(servers, func(a, b ServerStatus) int {
		if a.Level != b.Level || len(a.Gaps) != len(b.Gaps) {
			return cmp.Or(levelOrder[a.Level]-levelOrder[b.Level], len(b.Gaps)-len(a.Gaps))
		}
		return cmp.Or(strings.Compare(a.Project.Name, b.Project.Name), strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID))
	})
	return map[string]any{"status": Status{
		OK:       len(report.checks) == 0 || report.checks[0].Level != levelProblem,
		HostLoss: report.hostLoss(), ClusterLoss: report.clusterLoss(),
		Checks: append([]StatusCheck{}, report.checks...), Servers: servers[:min(limit, len(servers))], Total: len(servers),
	}}, nil
}

// statusReport gathers a Status.
type statusReport struct {
	*server
	*scopedRead
	project  cluster.ProjectID // "" for all
	now      time.Time
	failover *failoverCheck

	schedules map[cluster.ProjectID][]*cluster.BackupSchedule // the enabled ones of backups
	totals    statusTotals
	checks    []StatusCheck
}

// statusTotals adds up the servers. Only gaps counts disposable ones.
type statusTotals struct {
	gaps map[*gapKind][]string // the names of the servers that have each

	servers, failOver, evacuate int
	restore                     backupAges // of the servers whose disks would be lost with their host
	backedUp, offSite           backupAges
	tested                      int
}

// backupAges counts servers that have a backup, and knows the oldest of their last ones.
type backupAges struct {
	count  int
	oldest time.Time
}

func (a *backupAges) add(last *time.Time) {
	if last == nil {
		return
	}
	if a.count++; a.count == 1 || last.Before(a.oldest) {
		a.oldest = *last
	}
}

// outcome is what would happen to some servers. text continues "2 servers would".
type outcome struct {
	servers int
	text    string
}

func outcomeSentence(outcomes ...outcome) string {
	var parts []string
	for _, o := range outcomes {
		if o.servers > 0 {
			parts = append(parts, counted(o.servers, "server")+" would "+o.text+".")
		}
	}
	return strings.Join(parts, " ")
}

func (r *statusReport) losesChanges(a backupAges) string {
	return "lose up to " + periodText(r.now.Sub(a.oldest)) + " of changes"
}

func (r *statusReport) hostLoss() string {
	t := &r.totals
	wait := r.view.Settings().Lease.Dead + time.Second - 1
	return outcomeSentence(
		outcome{t.failOver, fmt.Sprintf("begin to restart within %d s, with all data", wait/time.Second)},
		outcome{t.evacuate, "stay down until evacuated, with all data"},
		outcome{t.restore.count, "stay down until restored, and " + r.losesChanges(t.restore)},
		outcome{t.servers - t.failOver - t.evacuate - t.restore.count, "stay down, with no backup to restore"},
	)
}

func (r *statusReport) clusterLoss() string {
	t := &r.totals
	return outcomeSentence(
		outcome{t.backedUp.count, "need a restore, and " + r.losesChanges(t.backedUp)},
		outcome{t.servers - t.backedUp.count, "be lost"},
	)
}

var plainWord = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9._-]*$`)

// argument returns how a cure names an object: by its name if a shell leaves that alone, or else by its ID.
func argument(name, id string) string {
	if plainWord.MatchString(name) {
		return name
	}
	return id
}
