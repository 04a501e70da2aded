package cli

import (
	"cmp"
	"strings"
)

// plainStates say in plain words what the statuses and task states of OpenStack's API mean. Each
// completes "the server is" or "the volume is".
var plainStates = map[string]string{
	"ACTIVE": "running", "SHUTOFF": "stopped", "BUILD": "being created", "RESCUE": "in rescue mode", "ERROR": "in error",
	"SHELVED_OFFLOADED": "shelved", "SOFT_DELETED": "deleted, and can still be restored", "REBOOT": "rebooting",
	"HARD_REBOOT": "rebooting", "REBUILD": "being rebuilt", "RESIZE": "being moved or resized", "REVERT_RESIZE": "being reverted",
	statusMoved: `waiting for "kilonova server confirm" or "kilonova server revert"`,

	"scheduling": "waiting for a host", "spawning": "starting for the first time", "deleting": "being deleted",
	"powering-off": "shutting down", "powering-on": "starting", "reboot_started": "rebooting", "reboot_started_hard": "rebooting",
	"unpausing": "resuming", "rebuilding": "being rebuilt", "rescuing": "entering rescue mode", "unrescuing": "leaving rescue mode",
	"restoring": "being restored", "image_snapshot": "saving its disk", "image_backup": "saving its disk",
	"image_uploading": "storing the image", "resize_prep": "waiting for a host", "resize_migrating": "shutting down and moving its disks",
	"resize_finish": "finishing the move", "resize_reverting": "being reverted", "resize_live": "growing",
	"migrating": "moving to another host", "shelving": "saving its disk", "shelving_image_uploading": "storing the image",
	"unshelving": "being restored from its image", "changing_medium": "changing its CD-ROM",

	"in-use": "attached", "creating": "being created", "downloading": "copying the image", "reserved": "being attached",
	"attaching": "being attached", "detaching": "being detached", "extending": "growing", "reverting": "being reverted",
}

func plainState(state string) string {
	return cmp.Or(plainStates[state], strings.ToLower(strings.ReplaceAll(state, "_", " ")))
}

// startedActions say that an action on a server has begun, by the words that its errors use.
var startedActions = map[string]string{
	"start": "Starting", "stop": "Stopping", "reboot": "Rebooting", "pause": "Pausing", "unpause": "Unpausing",
	"suspend": "Suspending", "resume": "Resuming", "shelve": "Shelving", "unshelve": "Unshelving", "rescue": "Rescuing",
	"unrescue": "Ending the rescue of", "confirm": "Confirming the resize or migration of", "revert": "Reverting the resize or migration of",
	"resize": "Resizing", "migrate": "Migrating", "live-migrate": "Live-migrating", "rebuild": "Rebuilding", "evacuate": "Evacuating",
	"restore": "Restoring", "erase": "Erasing", "power-off": "Powering off",
	"delete": "Deleting", "save the disk of": "Saving the disk of", "change the CD-ROM of": "Changing the CD-ROM of",
}

// done says what a command did, unless it failed. It returns err.
func (p printer) done(err error, format string, args ...any) error {
	if err == nil {
		p.say(format, args...)
	}
	return err
}
