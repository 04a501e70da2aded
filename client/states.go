package client

import (
	"cmp"
	"strings"
)

// PlainStates say in plain words what the statuses and task states of OpenStack's API mean. Each
// completes "the server is" or "the volume is".
var PlainStates = map[string]string{
	"ACTIVE": "running", "SHUTOFF": "stopped", "BUILD": "being created", "RESCUE": "in rescue mode", "ERROR": "in error",
	"SHELVED_OFFLOADED": "shelved", "SOFT_DELETED": "deleted, and can still be restored", "REBOOT": "rebooting",
	"HARD_REBOOT": "rebooting", "REBUILD": "being rebuilt", "RESIZE": "being moved or resized", "REVERT_RESIZE": "being reverted",
	"VERIFY_RESIZE": `waiting for "kilonova server confirm" or "kilonova server revert"`,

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

// PlainState returns the words for a status or a task state.
func PlainState(state string) string {
	return cmp.Or(PlainStates[state], strings.ToLower(strings.ReplaceAll(state, "_", " ")))
}
