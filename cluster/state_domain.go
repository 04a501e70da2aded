package cluster

// A domain is one subject of the state, such as volumes. It owns the files that begin with its
// name, and only those files write to its tables. Its rules are methods of its own receiver, such
// as volumeState, so a call into another domain stands out: s.instance().saveInstance(in).
//
// The methods of this interface are the hooks through which a domain learns of changes elsewhere.
// They are in the domain's *_hooks.go file. What they do is stored, so a change to what they do with
// existing records needs a version gate.
type domain interface {
	// verify reports the domain's records that break a rule. It reads c.v only.
	verify(c *verifier)

	// settleSteps declares what the domain does before or after every command.
	settleSteps() []settleStep

	// nodeChanged updates the records that depend on a node. It cannot refuse the change.
	nodeChanged(c nodeChange)

	// checkProjectEmpty refuses the deletion of a project that owns records which must be deleted first.
	checkProjectEmpty(p ProjectID) *Error

	// dropProjects removes the remaining records of projects that are about to be deleted.
	dropProjects(gone deletedProjects)

	// eventObjects declares the types of objects that events can name, by Audit.ObjectType.
	eventObjects() map[string]eventObjectType
}

// domainsOf returns all domains, in the order in which their hooks run. The order decides what
// Apply stores and which refusal it returns, so add a new domain at the end.
func domainsOf(s *state) [9]domain {
	return [...]domain{
		s.instance(), s.catalog(), s.node(), s.volume(), s.quota(), s.network(), s.backup(), s.identity(), s.event(),
	}
}

// receiver is the receiver type of any domain. It is one pointer, so passing it costs no allocation.
type receiver interface{ ~struct{ *state } }

type (
	coreState     struct{ *state } // for the tables that belong to no domain
	backupState   struct{ *state }
	catalogState  struct{ *state }
	eventState    struct{ *state }
	identityState struct{ *state }
	instanceState struct{ *state }
	networkState  struct{ *state }
	nodeState     struct{ *state }
	quotaState    struct{ *state }
	volumeState   struct{ *state }
)

func (s *state) backup() backupState     { return backupState{s} }
func (s *state) catalog() catalogState   { return catalogState{s} }
func (s *state) event() eventState       { return eventState{s} }
func (s *state) identity() identityState { return identityState{s} }
func (s *state) instance() instanceState { return instanceState{s} }
func (s *state) network() networkState   { return networkState{s} }
func (s *state) node() nodeState         { return nodeState{s} }
func (s *state) quota() quotaState       { return quotaState{s} }
func (s *state) volume() volumeState     { return volumeState{s} }

// settleStage says when a settleStep runs. Within a stage, steps run in the order of domainsOf.
type settleStage int

const (
	stageExpire   settleStage = iota // before a command: drop records that are too old
	stageCascade                     // after a command: end what depended on something that it changed
	stageConverge                    // then: bring the records that were touched up to date
	stageCompare                     // last: compare records with what they were before the command
	settleStages
)

// settleStep is work that every command may cause. It must return quickly if it has nothing to do.
type settleStep struct {
	stage     settleStage
	ifRefused bool
	run       func(*state)
}

// settleAt declares a step. After a command, it runs only if the command was accepted.
func settleAt[D receiver](stage settleStage, run func(D)) settleStep {
	return settleStep{stage: stage, run: func(s *state) { run(D{s}) }}
}

// evenIfRefused makes the step run after a refused command, too.
func (step settleStep) evenIfRefused() settleStep {
	step.ifRefused = true
	return step
}

func (s *state) runStage(stage settleStage, refused bool) {
	for _, step := range schema.settle[stage] {
		if !refused || step.ifRefused {
			step.run(s)
		}
	}
}

// nodeChange is what happened to a node.
type nodeChange struct {
	kind nodeChangeKind
	node *Node // as it is after the change, or was before its removal

	// These describe nodeLeaving.
	restoring bool        // the node belongs to the cluster whose backup is being restored
	placed    []*Instance // the node's instances when RemoveNode began
	copies    bool        // RemoveNode.Copies
}

type nodeChangeKind int

const (
	nodeServiceSet   nodeChangeKind = iota // an operator enabled or disabled it, or forced it down or up
	nodeDeclaredDead                       // its lease has ended, or an operator confirmed its loss
	nodeReturned                           // it is back after it was declared dead
	nodePoolsChanged                       // it has lost or regained a pool
	nodeLeaving                            // it is being removed, and its record is still there
	nodeRemoved                            // its record is gone, so it cannot be chosen for anything
)

func (s *state) notifyNodeChange(c nodeChange) {
	for _, d := range domainsOf(s) {
		d.nodeChanged(c)
	}
}

// deletedProjects are the projects that one command deletes.
type deletedProjects struct {
	all []*Project
	has map[ProjectID]bool
}

// checkProjectDeletion returns the first refusal of any domain.
func (s *state) checkProjectDeletion(p ProjectID) *Error {
	for _, d := range domainsOf(s) {
		if err := d.checkProjectEmpty(p); err != nil {
			return err.Because(CauseProjectNotEmpty)
		}
	}
	return nil
}

// notifyProjectDeletion calls each domain once, however many projects there are.
func (s *state) notifyProjectDeletion(all []*Project) {
	gone := deletedProjects{all, idsOf(all, func(p *Project) ProjectID { return p.ID })}
	for _, d := range domainsOf(s) {
		d.dropProjects(gone)
	}
}
