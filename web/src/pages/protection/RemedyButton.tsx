// The button for each remedy that a finding can have. The cluster decides which one works.

import type { ReactNode } from "react";
import { api, cluster } from "../../api/client";
import type { Schemas } from "../../api/schemas";
import { Button, confirmDelete, openDialog, perform } from "../../components";
import { confirmAction } from "../../components/objects";
import { nameOf } from "../../format";
import { schedulesUrlOf, targetsUrl } from "../backups/backup";
import { OffSiteDialog } from "../backups/OffSiteDialog";
import { ScheduleDialog } from "../backups/ScheduleDialog";
import { ConfirmDeadDialog } from "../hosts/actions";
import { addHost } from "../hosts/JoinTokens";
import { AddDestinationDialog } from "../settings/Mail";
import { BackUpDialog, TurnOnHaDialog } from "./cureDialogs";
import { ProtectDialog } from "./ProtectDialog";

type Remedy = Schemas["Remedy"];
type Choice = [label: string, run: () => void];

const opens = (label: string, dialog: ReactNode): Choice => [label, () => openDialog(dialog)];
const sends = (label: string, send: () => Promise<unknown>, done?: string): Choice => [
  label,
  () => perform(send, done),
];

function choiceOf({ action, type, objects = [] }: Remedy, code: string): Choice | undefined {
  const [first = { id: "", name: "" }] = objects;
  const kind = type === "snapshot_schedule" ? "snapshot" : "backup";
  const schedule = `${schedulesUrlOf(kind)}/${first.id}`;
  const remove = () =>
    confirmDelete(
      "schedule",
      nameOf(first),
      () => api.delete(schedule),
      `Its ${kind}s stay until you delete them.`,
    );
  const heed = confirmAction(
    "Heed takeovers",
    "Heed takeovers",
    `Servers that the other site has taken over, according to ${nameOf(first)}, are stopped here at once. Continue?`,
    () => api.patch(`${targetsUrl}/${first.id}`, { backup_target: { ignore_takeovers: false } }),
  );
  const choices: Record<Remedy["action"], Choice | undefined> = {
    turn_on_ha: opens("Turn on HA", <TurnOnHaDialog code={code} />),
    back_up: opens("Back up now", <BackUpDialog code={code} kind={type ?? ""} />),
    protect: opens("Set up", <ProtectDialog />),
    protect_as_root: undefined,
    schedule_backups: opens("Create schedule", <ScheduleDialog kind="backup" />),
    add_off_site: opens("Set up an off-site copy", <OffSiteDialog />),
    add_alerts: opens("Add an address", <AddDestinationDialog />),
    delete_schedule: ["Delete schedule", remove],
    run_schedule: sends("Run now", () => api.post(`${schedule}/run`), "The schedule is running."),
    add_host: sends("Add a host", addHost),
    confirm_dead: opens(`Confirm ${nameOf(first)} dead`, <ConfirmDeadDialog host={first} />),
    resume_failover: sends(
      "Resume failover",
      () => api.post(`${cluster}/failover/resume`),
      "Resumed failover.",
    ),
    reserve_capacity: sends(
      "Reserve capacity",
      () => api.put(`${cluster}/settings`, { settings: { reserve_nodes: 1 } }),
      "Capacity is reserved for the loss of one host.",
    ),
    heed_takeovers: [heed.label, heed.run],
  };
  return choices[action];
}

export function RemedyButton({ remedy, code }: { remedy: Remedy; code: string }) {
  const [label, run] = choiceOf(remedy, code) ?? [];
  return (
    label && (
      <Button small onClick={run}>
        {label}
      </Button>
    )
  );
}
