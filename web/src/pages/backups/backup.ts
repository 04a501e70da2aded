import { poll, useList } from "../../api/query";

export const backupsUrl = "/cluster/v1/backups";
export const schedulesUrl = "/cluster/v1/backup-schedules";
export const targetsUrl = "/cluster/v1/backup-targets";

export interface Backup {
  id: string;
  name: string;
  kind: "server" | "volume" | "cluster";
  project_id: string;
  target_id: string;
  schedule_id: string;
  source: { id: string; name: string };
  status: string;
  progress: number;
  waiting: string;
  fault: string;
  verifying: boolean;
  size_bytes: number;
  uploaded_bytes: number;
  quiesced: boolean;
  created: string;
  verified: string | null;
}

export const keepRules = ["last", "daily", "weekly", "monthly"] as const;

export interface Schedule {
  id: string;
  name: string;
  target_id: string;
  server?: string;
  tag?: string;
  project?: boolean;
  cluster?: boolean;
  schedule: string;
  time_zone: string;
  keep: Record<(typeof keepRules)[number], number>;
  enabled: boolean;
  managed: boolean;
  next_run: string | null;
  last_fault: string;
}

/** Only administrators see more than the ID, the name, the status and the two flags. */
export interface Target {
  id: string;
  name: string;
  default: boolean;
  read_only: boolean;
  may_hold_cluster_state: boolean;
  dir?: string;
  s3?: { url: string };
  status: string;
  fault: string;
  collect_fault: string;
  verify_fault: string;
  warning: string;
  verify_days: number;
  stored_bytes: number;
  verifying: boolean;
  collecting: boolean;
  last_verified: string | null;
}

export function useTargets(every: number | false = poll.slow) {
  return useList<Target>(targetsUrl, "backup_targets", { every });
}
