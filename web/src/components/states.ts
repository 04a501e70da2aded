// Plain words for the states of OpenStack's API.

const serverStatuses: Record<string, string | undefined> = {
  ACTIVE: "running",
  SHUTOFF: "stopped",
  BUILD: "creating",
  REBUILD: "rebuilding",
  REBOOT: "rebooting",
  HARD_REBOOT: "rebooting",
  RESCUE: "rescue mode",
  RESIZE: "resizing",
  VERIFY_RESIZE: "awaiting confirmation",
  REVERT_RESIZE: "reverting",
  SHELVED: "archived on host",
  SHELVED_OFFLOADED: "archived",
  SOFT_DELETED: "in recycle bin",
};

/** The tasks of servers, and the statuses of other objects. */
const otherStates: Record<string, string | undefined> = {
  scheduling: "finding a host",
  spawning: "first start",
  "powering-off": "shutting down",
  "powering-on": "starting",
  reboot_started: "rebooting",
  reboot_started_hard: "rebooting",
  unpausing: "resuming",
  rescuing: "entering rescue mode",
  unrescuing: "leaving rescue mode",
  image_snapshot: "saving an image",
  image_backup: "saving an image",
  image_uploading: "saving an image",
  resize_prep: "finding a host",
  resize_migrating: "moving disks",
  resize_finish: "finishing",
  resize_reverting: "reverting",
  resize_live: "growing",
  shelving: "archiving",
  shelving_image_uploading: "archiving",
  unshelving: "unarchiving",
  changing_medium: "changing the CD",
  "in-use": "attached",
  reserved: "attaching",
  killed: "failed",
  no_monitor: "not monitored",
  pending_create: "creating",
  pending_update: "updating",
  pending_delete: "deleting",
};

export function plainState(state: string): string {
  const lower = state.toLowerCase();
  return otherStates[lower] ?? lower.replaceAll("_", " ");
}

export const plainServerStatus = (status: string) => serverStatuses[status] ?? plainState(status);

/** OpenStack calls the default availability zone "nova". */
export const plainZone = (zone: string) => (zone === "nova" ? "Default" : zone);
