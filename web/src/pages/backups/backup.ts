import { poll, useGet, useList } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import { nameOf } from "../../format";

export const backupsUrl = "/cluster/v1/backups";
export const schedulesUrl = "/cluster/v1/backup-schedules";
export const targetsUrl = "/cluster/v1/backup-targets";

export type Backup = Schemas["Backup"];
export const keepRules = ["last", "hourly", "daily", "weekly", "monthly", "yearly"] as const;

export type Schedule = Schemas["BackupSchedule"];

/** Schedules of backups and of snapshots have the same fields, on routes of their own. */
export type ScheduleKind = "backup" | "snapshot";
export const schedulesUrlOf = (kind: ScheduleKind) => `/cluster/v1/${kind}-schedules`;

/** Only administrators see more than the ID, the name, the status, the two flags and keep_deleted_seconds. */
export type Target = Schemas["BackupTarget"];
export function useTargets(every: number | false = poll.slow) {
  return useList<Target>(targetsUrl, "backup_targets", { every });
}

/** Whether a backup could be stored somewhere. It is false until that is known. */
export function useHasTarget(): boolean {
  return !!useTargets().data?.some((target) => !target.read_only);
}

export function isRestorable(backup: Backup): boolean {
  return ["available", "restoring"].includes(backup.status) && !backup.damaged;
}

/** Whether a backup can be restored, and has data that its source descends from. */
export function isAncestor(backup: Backup): boolean {
  return isRestorable(backup) && !backup.abandoned;
}

export function isTesting({ restore_test: test }: Backup): boolean {
  return test?.status === "queued" || test?.status === "running";
}

/** Names a backup with its source, because the backups of one run have the same name. */
export function titleOf(backup: Backup): string {
  const source = backup.kind === "cluster" ? "the cluster" : nameOf(backup.source);
  return `${nameOf(backup)} of ${source}${backup.copy_of ? " (copy)" : ""}`;
}

/** Reads the newest backups of a server. */
export function useServerBackups(server: string) {
  return useGet<Schemas["Backups"]>(`${backupsUrl}?server=${encodeURIComponent(server)}&limit=50`);
}
