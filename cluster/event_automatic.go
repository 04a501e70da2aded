package cluster

import "cmp"

// This file makes the events of what the cluster does by itself. Apply functions announce them, and
// applyCommand stores them after the event of the request that caused them.

// announce notes an event of the present command. Its message may name hosts, so it is private.
func (s eventState) announce(e *LogEvent) {
	if s.t.allKnow(commandSet18) { // The event outlasts the removal of a node.
		e.Message = s.t.replaceHosts(e.Message, "")
	}
	e.Private, e.Message = true, eventText(e.Message, maxText)
	s.announced = append(s.announced, e)
}

// logCommand stores the events of a command that was just applied, and reports whether its Audit
// made any. before is the object of the Audit as it was before the command.
func (s eventState) logCommand(c *Command, before eventObject, r *Result) (audited bool) {
	if c.Audit != nil {
		audited = s.audit(c.Audit, before, r)
	}
	if r.Err == nil {
		s.mergeFailures()
		for _, e := range s.announced {
			s.addEvent(e)
		}
	}
	return audited
}

// announceNode notes an event about a node.
func (s eventState) announceNode(action string, id NodeID, failed bool, message string) {
	name := s.node().nodeName(id)
	s.announce(&LogEvent{
		Action: action, Failed: failed, Message: message, ObjectType: "node", Object: string(id), ObjectName: name, Node: name,
	})
}

// announceRewind notes that the cluster continues from a log that may lack its newest entries.
func (s eventState) announceRewind(action string, node NodeID, message string) {
	s.announced = s.announced[:0] // their IDs could be those of lost events
	s.announceNode(action, node, false, message)
	s.announced[0].ID = eventIDsLost
}

// announceImage notes a failure of work on an image.
func (s eventState) announceImage(img *Image, action, message string) {
	e := &LogEvent{Action: action, Failed: true, Message: message, ObjectType: "image", Object: string(img.ID), ObjectName: img.Name}
	s.setEventProject(e, img.Owner)
	s.announce(e)
}

func (s eventState) announceInstance(in *Instance, action string, failed bool, message string) *LogEvent {
	e := &LogEvent{
		Action: action, Failed: failed, Message: message, Node: s.node().nodeName(in.Node),
		ObjectType: "server", Object: string(in.ID), ObjectName: in.Spec.Name,
	}
	s.setEventProject(e, in.Project)
	s.announce(e)
	return e
}

// stateActions are the actions of the events that report a server's new state.
var stateActions = map[VMState]string{
	VMActive: "server.active", VMError: "server.error", VMStopped: "server.stopped", VMPaused: "server.paused",
	VMSuspended: "server.suspended", VMRescued: "server.rescued", VMShelved: "server.shelved",
	VMOffloaded: "server.shelved_offloaded", VMSoftDeleted: "server.soft_deleted", VMDeleted: "server.deleted",
}

// announceState notes an event if an instance is about to be stored with another state.
func (s eventState) announceState(in *Instance) {
	action, ok := stateActions[in.Status.VM]
	if !ok {
		return
	}
	if old, ok := s.t.instances.Get(in.ID); ok && old.Status.VM == in.Status.VM {
		return
	}
	failed, message := in.Status.VM == VMError, ""
	if failed && in.Status.Fault != nil {
		message = in.Status.Fault.Message
	}
	s.because(s.announceInstance(in, action, failed, message), s.stateCause(in))
}

// migrationEnded reports whether a migration with the status has no step left but a confirmation.
func migrationEnded(status string) bool {
	switch status {
	case "finished", MigrationCompleted, MigrationConfirmed, MigrationError, MigrationCancelled, MigrationReverted:
		return true
	}
	return false
}

// announceMove notes an event if the record that is about to be stored ends a move.
func (s eventState) announceMove(in *Instance, op *Operation, m *Migration) {
	if old, ok := s.t.migrations.Get(migrationKey(m)); !migrationEnded(m.Status) || ok && migrationEnded(old.Status) {
		return
	}
	if m.Status == MigrationReverted && op.Failure == "" {
		return // the user reverted a move whose end was announced before
	}
	action := "server.migration_ended"
	switch {
	case op.Kind == OpResize:
		action = "server.resize_ended"
	case op.Kind == OpEvacuate && op.Move.Auto:
		action = "server.failover_ended"
	case op.Kind == OpEvacuate:
		action = "server.evacuation_ended"
	}
	failed := m.Status == MigrationError || m.Status == MigrationCancelled || m.Status == MigrationReverted
	message := "Moved from " + s.t.hostInText(m.From) + " to " + s.t.hostInText(cmp.Or(m.To, in.Node)) + "."
	if failed {
		message = cmp.Or(op.Failure, "The migration ended with the status "+m.Status+".")
	}
	s.because(s.announceInstance(in, action, failed, message), s.moveCause(in, op))
}
