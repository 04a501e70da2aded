// Turns an event into a sentence about its object.

import { typeName } from "../../api/names";
import type { Schemas } from "../../api/schemas";
import { nameOf, printable } from "../../format";

/** What the cluster reports by itself. The second form is for a failure, if the first does not say that. */
const predicates: Record<string, [string, string?] | undefined> = {
  "server.active": ["is running"],
  "server.stopped": ["has stopped"],
  "server.paused": ["is paused"],
  "server.suspended": ["is suspended"],
  "server.rescued": ["is in rescue mode"],
  "server.shelved": ["is archived"],
  "server.shelved_offloaded": ["is archived and has left its host"],
  "server.soft_deleted": ["is deleted and can still be restored"],
  "server.deleted": ["is deleted"],
  "server.error": ["has failed"],
  "server.replica_failed": ["could not get its replica"],
  "server.scrub_failed": ["could not be scrubbed"],
  "server.copies_differ": ["has copies that differ"],
  "server.crashed": ["crashed"],
  "server.disk_moved": ["moved a disk", "could not move a disk"],
  "volume.moved": ["moved to another pool", "could not move to another pool"],
  "import.ended": ["finished", "failed"],
  "import.machine_failed": ["could not import a machine"],
  "storage_pool.drained": ["was drained"],
  "server.storage_lost": ["lost its storage, and restarts on another host"],
  "server.stopped_on_host": ["was stopped on its host"],
  "server.replaced": ["was replaced by a restored server"],
  "server.fenced": ["is restarted, because its host was fenced"],
  "server.forced_off": ["had its power cut"],
  "server.shutdown_failed": ["did not shut down"],
  "server.start_failed": ["could not start after the shutdown"],
  "server.medium_failed": ["could not change its CD"],
  "server.hardware_replaced": ["got other dedicated hardware"],
  "server.migration_ended": ["was migrated", "could not be migrated"],
  "server.resize_ended": ["was resized", "could not be resized"],
  "server.evacuation_ended": ["was evacuated", "could not be evacuated"],
  "server.failover_ended": ["restarted on another host", "could not restart on another host"],
  "server_snapshot.completed": ["is complete"],
  "server_snapshot.failed": ["has failed"],
  "server_snapshot.moved": ["followed its server", "could not follow its server yet"],
  "server_snapshot.replicated": ["reached its server's replica", "could not reach its server's replica"],
  "server_snapshot.cloned": ["was cloned", "could not be cloned"],
  "server_snapshot.rolled_back": ["was restored to its server", "could not be restored to its server"],
  "node.joined": ["joined the cluster"],
  "node.became_leader": ["became the leader"],
  "node.down": ["stopped answering"],
  "node.up": ["answers again"],
  "node.quorum_lost": ["lost the quorum"],
  "node.quorum_regained": ["has a quorum again"],
  "node.link_down": ["has lost a link"],
  "node.link_up": ["has its link back"],
  "storage_pool.space_low": ["is low on space"],
  "storage_pool.space_critical": ["is almost full"],
  "storage_pool.space_recovered": ["is no longer low on space"],
  "storage_pool.unavailable": ["cannot be used"],
  "storage_pool.recovered": ["is no longer unavailable"],
  "node.disk_failing": ["has a failing disk"],
  "node.disk_recovered": ["no longer reports a disk as failing"],
  "node.mirror_degraded": ["has a degraded mirror"],
  "node.mirror_recovered": ["no longer reports a mirror as degraded"],
  "node.declared_dead": ["was declared dead"],
  "node.resumed_guests": ["has resumed its frozen guests"],
  "node.returned": ["is back"],
  "node.wait_expired": ["is no longer awaited"],
  "node.shutdown_failed": ["could not complete the shutdown"],
  "node.ended_shutdown": ["is back, which ends the shutdown"],
  "node.replaced": ["was replaced", "could not be replaced in full"],
  "node.rolled": ["had its turn in the roll"],
  "node.roll_failed": ["stopped the roll"],
  "node.rebalanced": ["is giving some of its load to another host"],
  "node.rebalance_suggested": ["could give some of its load to another host"],
  "node.fenced": ["was fenced"],
  "node.unfenced": ["is no longer fenced"],
  "node.bmc_failed": ["has a BMC that cannot be used"],
  "node.bmc_recovered": ["has a working BMC again"],
  "node.powering_off": ["is being powered off through its BMC"],
  "node.confirmed_off": ["is off, as its BMC confirms"],
  "node.fence_lost": ["has lost its fence"],
  "node.fence_problem": ["has a problem with fencing"],
  "cluster.restored": ["restored the cluster"],
  "cluster.recovered": ["recovered the cluster"],
  "cluster.problem": ["has a problem"],
  "backup.completed": ["is complete"],
  "backup.failed": ["has failed"],
  "backup.damaged": ["is damaged"],
  "backup.restored": ["was restored", "could not be restored"],
  "backup.deleted": ["was deleted", "could not be deleted"],
  "backup.verified": ["was verified", "could not be verified"],
  "backup.tested": ["has passed its restore test", "has failed its restore test"],
  "backup_target.locked": ["has locked its protected backups", "could not lock a protected backup"],
  "backup_target.failed": ["cannot be used"],
  "backup_target.unread": ["was not read after an outage"],
  "backup_target.recovered": ["can be used again"],
  "backup_target.verified": ["was verified", "could not be verified"],
  "backup_target.collected": ["was cleaned up", "could not be cleaned up"],
  "standby.failed": ["has a fault"],
  "standby.activated": ["was activated", "could not be activated in full"],
  "project.handed_over": ["was handed over", "could not be handed over"],
  "standby.too_old": ["is too old"],
  "standby.caught_up": ["is recent again"],
  "standby.blocked": ["cannot be activated in full"],
  "standby.unblocked": ["can be activated again"],
  "server.taken_over": ["was taken over by another cluster"],
  "backup_schedule.failed": ["did not save everything"],
  "backup_schedule.skipped": ["skipped a backup"],
  "backup_schedule.rescheduled": ["was rescheduled"],
  "certificate.expiring": ["expires soon"],
  "certificate.expired": ["has expired"],
  "webhook.failed": ["is losing events"],
  "webhook.recovered": ["receives events again"],
  "events.suppressed": ["did not record some events"],
  "events.dropped": ["has lost events"],
};

/** The requests whose names do not read as a verb before their object, with or without its type. */
const verbs: Record<string, string | undefined> = {
  action: "act on",
  update: "change",
  create_console: "open the console of",
  create_image: "save an image of",
  confirm_dead: "confirm the death of",
  end_replacement: "end the replacement of",
  undrain: "end the drain of",
  grant_role: "grant a role in",
  revoke_role: "revoke a role in",
  attach_volume: "attach a volume to",
  detach_volume: "detach a volume from",
  change_interface: "change a NIC of",
  attach_interface: "attach a port to",
  detach_interface: "detach a port from",
  add_router_interface: "connect a subnet to",
  remove_router_interface: "disconnect a subnet from",
  add_metadata: "change the metadata of",
  set_tag: "tag",
  rollback: "roll back to",
  live_migrate: "live migrate",
  live_resize: "resize",
  offer_devices: "offer devices to",
  release_devices: "release devices of",
  withdraw_devices: "withdraw devices from",
  shut_down: "shut down",
  stop_rebalance: "stop rebalancing",
  "backup.test": "test the restore of",
  cancel_restore: "cancel the restore of",
  end_drill: "end the drill",
  restore_project: "restore a project from",
  list_files: "list files in",
  create_download_link: "prepare a download from",
  "backup.download": "download files from",
  force_delete: "permanently delete",
};

/** Reads a request such as "remove_tag" as "remove the tag of". */
function verbOf(request: string): string {
  const [verb = "", ...noun] = request.split("_");
  const first = verb === "update" ? "change" : verb;
  return verbs[request] ?? (noun.length > 0 ? `${first} the ${noun.join(" ")} of` : first);
}

/** Returns the words before and after the object's name. */
export function sentenceOf({ action, result, user, object }: Schemas["Event"]): [string, string] {
  const failed = result === "failed";
  const [subject = "", request = ""] = action.split(".");
  const type = typeName(object?.type ?? subject);
  const named = !!(object?.id || object?.name);
  const predicate = predicates[action];
  if (predicate) {
    const start = named ? `${type.replace(/^./, (first) => first.toUpperCase())} ` : "The event log";
    return [start, ` ${(failed && predicate[1]) || predicate[0]}.`];
  }
  const who = user ? nameOf(user) : "Somebody";
  if (action === "user.login") return [who, failed ? " failed to log in." : " logged in."];
  const article = subject === "cluster" ? "the" : /^([aeio]|SSH)/.test(type) ? "an" : "a";
  const what = named ? `${type} ` : `${article} ${type}`;
  return [
    `${who} ${failed ? "failed" : "asked"} to ${printable(verbs[action] ?? verbOf(request))} ${what}`,
    ".",
  ];
}
