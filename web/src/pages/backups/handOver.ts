// The first half of a switch. A browser reaches only one cluster, so the operator carries a code to the other.

import { api, cluster, getAll, withQuery } from "../../api/client";
import type { Schemas } from "../../api/schemas";
import { nameOf } from "../../format";
import { readUntil } from "../servers/followUp";
import { backupsUrl, schedulesUrl, type Backup, type Schedule } from "./backup";

/** Hands servers of a project over, or reclaims them. Without servers, it means all. */
export async function send(action: "hand-over" | "reclaim", project: string, servers?: string[]) {
  const path = `${cluster}/projects/${encodeURIComponent(project)}/${action}`;
  return (await api.post<{ hand_over: Schemas["HandedOver"] }>(path, { hand_over: { servers } })).hand_over;
}

/** Returns the time in a code, from which the last backups of that handover date. */
export function timeOfHandover(code: string, project: string): string {
  const [, of, time] = /^([\w-]+)@(\d{4}-\d\d-\d\dT[\d:.]+(?:Z|[+-]\d\d:\d\d))$/.exec(code) ?? [];
  if (!time || Number.isNaN(Date.parse(time))) throw new Error("This is not a whole handover code.");
  if (of !== project) throw new Error("This handover code belongs to another project.");
  return time;
}

/** Begins a run of the schedule that "kilonova standby switch" uses too. It leaves no volume out. */
async function requestLastBackups(project: string, target: string): Promise<string> {
  const name = `switch-${project}`;
  const all = await getAll<Schedule>(withQuery(schedulesUrl, { project_id: project }), "backup_schedules");
  let schedule = all.find((one) => one.name === name);
  if (!schedule) {
    const request: Schemas["BackupScheduleRequest"] = {
      name,
      project_id: project,
      project: true,
      target_id: target,
      schedule: "0 0 * * *",
      enabled: false,
      keep: { last: 1 },
    };
    const made = await api.post<{ backup_schedule: Schedule }>(schedulesUrl, { backup_schedule: request });
    schedule = made.backup_schedule;
  } else if (schedule.target_id !== target) {
    await api.patch(`${schedulesUrl}/${schedule.id}`, { backup_schedule: { target_id: target } });
  }
  await api.post(`${schedulesUrl}/${schedule.id}/run`);
  return schedule.id;
}

/**
 * Shuts a project's servers down, keeps them off, takes their last backups, and returns the code for the activation.
 * It can be repeated. It stops if report throws.
 */
export async function handOver(project: string, target: string, report: (step: string) => void) {
  const wait = <T>(read: () => Promise<T>, pending: (value: T) => string | false) =>
    readUntil(read, (value) => {
      const step = pending(value);
      report(step || "");
      return !step;
    });
  await wait(
    () => send("hand-over", project),
    ({ running }) => running > 0 && `Servers that are shutting down: ${running}`,
  );
  const schedule = await requestLastBackups(project, target);
  const { backup_schedule: run } = await wait(
    () => api.get<{ backup_schedule: Schedule }>(`${schedulesUrl}/${schedule}`),
    ({ backup_schedule: s }) => (s.running || !s.last_run) && "Requesting the last backups",
  );
  if (run.last_fault) throw new Error(`The last backups failed: ${run.last_fault}`);
  const began = run.last_run ?? "";
  const last = await wait(
    async () => {
      const all = await getAll<Backup>(withQuery(backupsUrl, { schedule }), "backups");
      return all.filter(({ created }) => Date.parse(created) >= Date.parse(began));
    },
    (all) => {
      const left = all.filter(({ status }) => status === "creating").length;
      return left > 0 && `Last backups in progress: ${left}`;
    },
  );
  const failed = last.find(({ status }) => status === "error");
  if (failed) throw new Error(`The last backup of ${nameOf(failed.source)} failed: ${failed.fault}`);
  if (last.length === 0) throw new Error("The project has no server or volume to hand over.");
  return `${project}@${began}`;
}
