// Nightly backups of new servers. They get a tag, and one schedule of the project backs up all that have it.

import { withQuery } from "../../../api/client";
import { poll, useList } from "../../../api/query";
import { useSession } from "../../../auth/session";
import { messageOf, nameOf, shellWord } from "../../../format";
import { schedulesUrl, useTargets, type Schedule } from "../../backups/backup";
import { useServerOptions } from "../../volumes/volume";
import { nightlyTag } from "./order";

const time = "02:30";
const days = 7;
const timeZone = () => Intl.DateTimeFormat().resolvedOptions().timeZone;

export interface Nightly {
  /** "covered" means that a schedule backs up every server of the project anyway. */
  state: "unavailable" | "covered" | "scheduled" | "unscheduled";
  hint: string;
}

/** A time of day, or a cron expression that restricts no day. */
const runsDaily = (schedule: string) => /^(hourly|daily|\d+:\d+|\S+ \S+ \* \* \*)$/i.test(schedule);

export function useNightly(): Nightly {
  const { isAdmin, project } = useSession();
  const targets = useTargets();
  const ofCluster = useServerOptions().data?.cluster_backups;
  const path = withQuery(schedulesUrl, { all_projects: isAdmin || undefined });
  const schedules = useList<Schedule>(path, "backup_schedules", { every: poll.slow });
  if (!targets.data || !schedules.data) {
    const error = targets.error ?? schedules.error;
    return { state: "unavailable", hint: error ? messageOf(error) : "Reading the schedules…" };
  }
  const ours = schedules.data.filter((s) => s.all_projects || s.project_id === project.id);
  const whole = ours.find((s) => s.enabled && (s.all_projects || s.project) && runsDaily(s.schedule));
  if (whole) return { state: "covered", hint: `The schedule ${nameOf(whole)} covers the whole project.` };
  if (ofCluster?.some(runsDaily)) return { state: "covered", hint: "The cluster backs up every project." };
  const tagged = ours.filter((s) => s.tag === nightlyTag);
  const running = tagged.find((s) => s.enabled);
  if (running) return { state: "scheduled", hint: `It joins the schedule ${nameOf(running)}.` };
  if (tagged[0]) return { state: "unavailable", hint: `The schedule ${nameOf(tagged[0])} is disabled.` };
  if (targets.data.every((target) => target.read_only))
    return { state: "unavailable", hint: "The cluster has no backup target yet." };
  return { state: "unscheduled", hint: `At ${time}. Each is kept for ${days} days.` };
}

export const nightlySchedule = () => ({
  name: nightlyTag,
  tag: nightlyTag,
  schedule: time,
  time_zone: timeZone(),
  keep: { daily: days },
});

/** The command that creates nightlySchedule. */
export function nightlyCommand(projectId: string): string {
  return [
    `kilonova backup schedule create ${nightlyTag}`,
    `--project ${shellWord(projectId)}`,
    `--tag ${nightlyTag}`,
    `--schedule ${time} --time-zone ${shellWord(timeZone())}`,
    `--keep-daily ${days}`,
  ].join(" \\\n  ");
}
