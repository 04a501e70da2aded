// The button for each remedy of a finding or a refusal. The cluster decides which one works.

import type { ReactNode } from "react";
import { api, cluster, type Remedy } from "../../api/client";
import { Button, confirmDelete, LinkButton, openDialog, perform } from "../../components";
import { confirmAction } from "../../components/objects";
import { nameOf } from "../../format";
import { schedulesUrlOf, targetsUrl } from "../backups/backup";
import { OffSiteDialog } from "../backups/OffSiteDialog";
import { cancelRestoreAction } from "../backups/running";
import { ScheduleDialog } from "../backups/ScheduleDialog";
import { AddTargetDialog } from "../backups/targetDialogs";
import { ConfirmDeadDialog } from "../hosts/actions";
import { addHost } from "../hosts/JoinTokens";
import { startCluster } from "../hosts/Shutdown";
import { ReplaceDialog } from "../incident/Replacement";
import { RecoverDialog } from "../servers/RecoverDialog";
import { deleteTemplate } from "../servers/templates";
import { AddDestinationDialog } from "../settings/Mail";
import { BackUpDialog, TurnOnHaDialog } from "./cureDialogs";
import { ProtectDialog } from "./ProtectDialog";

/** A button runs a function, or opens the page that has the cure. */
type Choice = [label: string, cure: (() => void) | string];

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
    add_target: opens("Add target", <AddTargetDialog />),
    start_cluster: ["Start the cluster", startCluster],
    replace_node: opens(`Replace ${nameOf(first)}`, <ReplaceDialog host={first.name} />),
    recover_server: opens(`Recover ${nameOf(first)}`, <RecoverDialog server={first} />),
    recover_volume: undefined,
    cancel_restore: ["Cancel restore", cancelRestoreAction(first, true).run],
    delete_template: ["Delete template", () => deleteTemplate(first)],
    restore_deleted: ["Open the recycle bin", "/recycle-bin"],
    erase_deleted: ["Open the recycle bin", "/recycle-bin"],
    delete_standby: ["Open standbys", "/backups/standbys"],
    reclaim: ["Open standbys", "/backups/standbys"],
    raise_quota: ["Raise the quota", `/projects/${encodeURIComponent(first.id)}`],
    show_quota: ["See the quotas", "/"],
  };
  return choices[action];
}

/** The code is that of a finding. A refusal has none. */
export function RemedyButton({ remedy, code = "" }: { remedy: Remedy; code?: string }) {
  const [label, cure] = choiceOf(remedy, code) ?? [];
  if (!cure) return null;
  // A new tab keeps the form that was refused.
  return typeof cure === "string" ? (
    <LinkButton small to={cure} target="_blank">
      {label}
    </LinkButton>
  ) : (
    <Button small onClick={cure}>
      {label}
    </Button>
  );
}
