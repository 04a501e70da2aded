package osapi

import "github.com/kilonova/kilonova/cluster"

// ServerStatus is Nova's one-word status of a server, made of its vm_state and task_state (nova.api.openstack.common).
func ServerStatus(in *cluster.Instance) string {
	if in.Deleted {
		return "DELETED"
	}
	if in.InRecycleBin() {
		return VMStatuses[cluster.VMSoftDeleted]
	}
	if s, ok := taskStatuses[in.Status.VM][in.Status.Task]; ok {
		return s
	}
	if s, ok := VMStatuses[in.Status.VM]; ok {
		return s
	}
	return "UNKNOWN"
}

// VMStatuses is the status of each vm_state while no task changes it.
var VMStatuses = map[cluster.VMState]string{
	cluster.VMActive: "ACTIVE", cluster.VMBuilding: "BUILD", cluster.VMStopped: "SHUTOFF", cluster.VMPaused: "PAUSED",
	cluster.VMSuspended: "SUSPENDED", cluster.VMRescued: "RESCUE", cluster.VMResized: "VERIFY_RESIZE", cluster.VMShelved: "SHELVED",
	cluster.VMOffloaded: "SHELVED_OFFLOADED", cluster.VMSoftDeleted: "SOFT_DELETED", cluster.VMError: "ERROR", cluster.VMDeleted: "DELETED",
}

// taskStatuses are the statuses of a vm_state while something is under way.
var taskStatuses = map[cluster.VMState]map[cluster.TaskState]string{
	cluster.VMActive: {
		cluster.TaskRebooting: "REBOOT", cluster.TaskRebootHard: "HARD_REBOOT", cluster.TaskRebuilding: "REBUILD",
		cluster.TaskMigrating: "MIGRATING", cluster.TaskResizePrep: "RESIZE", cluster.TaskResizeMoving: "RESIZE",
		cluster.TaskResizeFinish: "RESIZE", cluster.TaskResizeLive: "RESIZE",
	},
	cluster.VMStopped: {
		cluster.TaskRebuilding: "REBUILD", cluster.TaskResizePrep: "RESIZE", cluster.TaskResizeMoving: "RESIZE",
		cluster.TaskResizeFinish: "RESIZE",
	},
	cluster.VMResized: {cluster.TaskResizeRevert: "REVERT_RESIZE"},
	cluster.VMPaused:  {cluster.TaskMigrating: "MIGRATING"},
	cluster.VMError:   {cluster.TaskRebuilding: "REBUILD"},
}
