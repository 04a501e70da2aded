package cluster

import (
	"cmp"
	"slices"

	"github.com/tidwall/btree"
)

// ImportJob is a batch of machines that a node imports from vSphere for a user. The source's password
// is only in that node's memory, so no other node can continue the job. While it is pending, the user
// has an application credential with the job's ID, with which the import calls the API.
type ImportJob struct {
	ID       string             `json:"id"`
	Project  ProjectID          `json:"project"`
	User     UserID             `json:"user"`
	Node     NodeID             `json:"node,omitempty"` // empty once it has ended
	Source   string             `json:"source"`         // the source's host
	Request  string             `json:"request"`        // without the password, for a client that repeats it
	Machines []ImportJobMachine `json:"machines"`
	Status   string             `json:"status"`
	Fault    string             `json:"fault,omitempty"`
	Created  Time               `json:"created"`
	Finished Time               `json:"finished,omitempty"`
}

// ImportJobMachine is the progress of one machine of an ImportJob.
type ImportJobMachine struct {
	ID       string     `json:"id"` // at the source
	Name     string     `json:"name"`
	Status   string     `json:"status"`
	Message  string     `json:"message,omitempty"`  // the present step, the reason of a failure, or the notes of a success
	Progress int        `json:"progress,omitempty"` // per cent of the present step
	Server   InstanceID `json:"server,omitempty"`
}

// The statuses of an ImportJob and of its machines. Only a machine waits, and only a job is cancelling.
const (
	ImportWaiting    = "waiting"
	ImportRunning    = "running"
	importCancelling = "cancelling"
	ImportSucceeded  = "succeeded"
	ImportFailed     = "failed"
	ImportCancelled  = "cancelled"
)

const (
	maxImportMachines    = 256
	maxImportMessage     = 2000
	maxImportRequest     = 256 << 10
	maxPendingImportJobs = 8
	keptImportJobs       = 20 // that have ended
)

// Pending reports whether the job has not ended.
func (j *ImportJob) Pending() bool { return j.Status == ImportRunning || j.Status == importCancelling }

// BeginImportJob stores a job, and its credential with these roles.
type BeginImportJob struct {
	Job        ImportJob `json:"job"`
	Roles      []RoleID  `json:"roles"`
	SecretHash Hash      `json:"secret_hash"`
}

// ReportImportJob updates some machines of a job, and may end it. It is Stale if the job has ended.
type ReportImportJob struct {
	ID       string             `json:"id"`
	Machines []ImportJobMachine `json:"machines,omitempty"`
	Ended    bool               `json:"ended,omitempty"`
	Fault    string             `json:"fault,omitempty"`
}

// CancelImportJob asks a job's node to stop. A second one ends the job without the node's answer.
type CancelImportJob struct {
	ID string `json:"id"`
}

// Kind implements Op.
func (*BeginImportJob) Kind() Kind  { return 750 }
func (*ReportImportJob) Kind() Kind { return 751 }
func (*CancelImportJob) Kind() Kind { return 752 }

type importJobTables struct {
	importJobs btree.Map[string, *ImportJob]
}

func (importJobTables) commands() []commandDef {
	return []commandDef{
		op("BeginImportJob", volumeState.beginImportJob).guards(commandSet16, keepsCopies, ignoresLock),
		op("ReportImportJob", volumeState.reportImportJob).guards(commandSet16, keepsCopies, ignoresLock),
		op("CancelImportJob", volumeState.cancelImportJob).guards(commandSet16, keepsCopies, noServer),
	}
}

func (importJobTables) tables() []tableDef {
	return []tableDef{stored(244, func(t *tables) *btree.Map[string, *ImportJob] { return &t.importJobs }, volumeState.putImportJob)}
}

// ImportJob returns the job with an ID.
func (v *View) ImportJob(id string) (*ImportJob, bool) { return tablesOf(v).importJobs.Get(id) }

// ImportJobs returns the jobs, newest first.
func (v *View) ImportJobs() []*ImportJob {
	return slices.SortedStableFunc(values(&tablesOf(v).importJobs), func(a, b *ImportJob) int { return cmp.Compare(b.Created, a.Created) })
}

func (s volumeState) putImportJob(j *ImportJob) { s.t.importJobs.Set(j.ID, j) }

func (j *ImportJob) machineIndex(id string) int {
	return slices.IndexFunc(j.Machines, func(m ImportJobMachine) bool { return m.ID == id })
}

func (s volumeState) beginImportJob(o *BeginImportJob) ([]string, *Error) {
	j := o.Job
	if err := firstOf(checkID("Import", j.ID), checkText("The source", j.Source),
		checkLines("The request", j.Request, maxImportRequest), s.identity().checkProjectIs(j.Project),
		checkAmount("The number of machines", int64(len(j.Machines)), 1, maxImportMachines)); err != nil {
		return nil, err
	}
	pending := chosen(&s.t.importJobs, (*ImportJob).Pending)
	switch _, exists := s.t.importJobs.Get(j.ID); {
	case exists:
		return nil, Errorf(Conflict, "Import %s exists already.", j.ID)
	case !s.node().hasNode(j.Node):
		return nil, missing("Node", clip(string(j.Node), maxID))
	case len(pending) >= maxPendingImportJobs:
		return nil, Errorf(Conflict, "%d imports are running. Wait until one has ended.", len(pending))
	}
	j.Machines, j.Status, j.Fault, j.Created, j.Finished = nil, ImportRunning, "", s.t.meta.Time, 0
	pending = append(pending, &j)
	for _, m := range o.Job.Machines {
		if err := checkText("A machine's ID", m.ID); err != nil {
			return nil, err
		}
		if slices.ContainsFunc(pending, func(other *ImportJob) bool { return other.machineIndex(m.ID) >= 0 }) {
			return nil, Errorf(Conflict, "The machine %s is already part of a running import.", OneLine(m.Name))
		}
		j.Machines = append(j.Machines, ImportJobMachine{ID: m.ID, Name: OneLine(m.Name), Status: ImportWaiting})
	}
	return []string{j.ID}, s.atomically(func() *Error {
		s.putImportJob(&j) // See importsAsAdmin.
		_, err := s.identity().saveCredential(&PutCredential{Credential: Credential{
			ID: CredentialID(j.ID), Name: "import-" + j.ID, Description: "It is deleted when the import ends.",
			User: j.User, Project: j.Project, Roles: o.Roles, SecretHash: o.SecretHash, Created: j.Created,
		}})
		return err
	})
}

// pendingImportJob returns a copy of a job. ended is the code of the refusal if the job has ended.
func (t *tables) pendingImportJob(id string, ended Code) (ImportJob, *Error) {
	j, ok := t.importJobs.Get(id)
	switch {
	case !ok:
		return ImportJob{}, missing("Import", clip(id, maxID))
	case !j.Pending():
		return ImportJob{}, Errorf(ended, "Import %s has ended.", id)
	}
	return *j, nil
}

func (s volumeState) reportImportJob(o *ReportImportJob) ([]string, *Error) {
	j, err := s.t.pendingImportJob(o.ID, Stale)
	if err != nil {
		return nil, err
	}
	j.Machines = slices.Clone(j.Machines)
	for _, m := range o.Machines {
		i := j.machineIndex(m.ID)
		if i < 0 {
			continue
		}
		m.Name, m.Message = OneLine(cmp.Or(m.Name, j.Machines[i].Name)), clip(m.Message, maxImportMessage)
		if m.Status == ImportFailed && j.Machines[i].Status != ImportFailed {
			s.announceImportJob(&j, "import.machine_failed", true, m.Name+": "+m.Message)
		}
		j.Machines[i] = m
	}
	if o.Ended {
		s.endImportJob(j, o.Fault)
	} else {
		s.putImportJob(&j)
	}
	return []string{o.ID}, nil
}

func (s volumeState) cancelImportJob(o *CancelImportJob) ([]string, *Error) {
	switch j, err := s.t.pendingImportJob(o.ID, Conflict); {
	case err != nil:
		return nil, err
	case j.Status == importCancelling:
		s.endImportJob(j, "Its node had not stopped yet, so a snapshot may be left at the source.")
	default:
		j.Status = importCancelling
		s.putImportJob(&j)
	}
	return []string{o.ID}, nil
}

// endImportJob also deletes the credential, so an import that still runs can change nothing more.
func (s volumeState) endImportJob(j ImportJob, fault string) {
	switch {
	case fault == "" && !slices.ContainsFunc(j.Machines, func(m ImportJobMachine) bool { return m.Status != ImportSucceeded }):
		j.Status = ImportSucceeded
	case j.Status == importCancelling:
		j.Status = ImportCancelled
	default:
		j.Status, fault = ImportFailed, cmp.Or(fault, "Not all machines were imported.")
	}
	j.Machines = slices.Clone(j.Machines)
	for i := range j.Machines {
		if m := &j.Machines[i]; m.Status == ImportWaiting || m.Status == ImportRunning {
			m.Status, m.Message, m.Progress = j.Status, "", 0
		}
	}
	if j.Status != ImportCancelled || fault != "" {
		s.announceImportJob(&j, "import.ended", fault != "", fault)
	}
	if c, ok := s.t.credentials.Get(CredentialID(j.ID)); ok {
		s.identity().dropCredential(c)
	}
	if ended := chosen(&s.t.importJobs, func(j *ImportJob) bool { return !j.Pending() }); len(ended) >= keptImportJobs {
		s.t.importJobs.Delete(slices.MinFunc(ended, func(a, b *ImportJob) int { return cmp.Compare(a.Finished, b.Finished) }).ID)
	}
	j.Node, j.Fault, j.Finished = "", clip(fault, maxImportMessage), s.t.meta.Time
	s.putImportJob(&j)
}

func (s volumeState) announceImportJob(j *ImportJob, action string, failed bool, message string) {
	s.event().announce(&LogEvent{
		Action: action, Failed: failed, Message: message, ObjectType: "import", Object: j.ID, ObjectName: j.Source, Node: s.node().nodeName(j.Node),
	})
}

func (s volumeState) failImportJobsOn(n *Node) {
	for _, j := range chosen(&s.t.importJobs, func(j *ImportJob) bool { return j.Node == n.ID }) {
		s.endImportJob(*j, "The node "+s.t.hostInText(n.ID)+", which ran the import, is dead or was removed.")
	}
}

func (s volumeState) dropImportJobs(gone deletedProjects) {
	for _, j := range chosen(&s.t.importJobs, func(j *ImportJob) bool { return gone.has[j.Project] }) {
		s.t.importJobs.Delete(j.ID)
	}
}

func (c *verifier) importJobs() {
	t := tablesOf(c.v)
	for j := range values(&t.importJobs) {
		if _, ok := t.projects.Get(j.Project); !ok {
			c.fail("import %s belongs to the missing project %s", j.ID, j.Project)
		}
		if _, ok := t.nodes.Get(j.Node); !ok && j.Node != "" {
			c.fail("import %s runs on the missing node %s", j.ID, j.Node)
		}
	}
}
