// The findings of the status as a checklist. Each open one has a button that leads to its cure.

import { Check as Tick, TriangleAlert, X } from "lucide-react";
import type { ReactNode } from "react";
import { api } from "../../api/client";
import type { Schemas } from "../../api/schemas";
import { useSession } from "../../auth/session";
import { Button, LinkButton, perform, Section } from "../../components";
import { DialogButton } from "../../components/objects";
import { schedulesUrl } from "../backups/backup";
import { Finding } from "../overview/Problems";
import { Command } from "./Command";
import { BackUpDialog, TurnOnHaDialog } from "./cureDialogs";
import { ProtectDialog } from "./ProtectDialog";
import { toneOf, type Check } from "./status";

/** The heading of each subject, and the page on which an administrator deals with it. */
const subjects: Record<string, [title: string, page?: string, path?: string] | undefined> = {
  hosts: ["Hosts", "hosts", "/hosts"],
  servers: ["Servers"],
  disks: ["Disks"],
  volumes: ["Volumes"],
  failover: ["Automatic failover", "hosts", "/hosts"],
  replicas: ["Replicas"],
  zones: ["Survive the loss of a zone", "hosts", "/hosts"],
  backups: ["Backups", "backups", "/backups"],
  schedule: ["Schedules", "schedules", "/backups/schedules"],
  tests: ["Restore tests", "backups", "/backups"],
  target: ["Backup target", "targets", "/backups/targets"],
  "off-site": ["Off-site copies", "targets", "/backups/targets"],
  standby: ["Second site", "standbys", "/backups/standbys"],
  state: ["Backup of the cluster's state"],
  reserve: ["Spare capacity", "settings", "/settings"],
  capacity: ["Capacity", "trends", "/capacity"],
  "recycle-bin": ["Recycle bin"],
  mail: ["Alerts", "mail settings", "/settings/mail"],
  encryption: ["Encryption of the hosts", "hosts", "/hosts"],
  certificate: ["Certificates", "settings", "/settings/certificate"],
};

const curedByHa = ["no_failover", "needs_replica"];
const curedByBackup = /^(volume_)?(no_backup|backups?_\w+|has_unsaved_volume)$/;
const curedBySchedule = ["no_schedule", "volume_no_schedule", "has_excluded_volume"];
const stepsOfProtect = ["tests", "recycle-bin", "mail"];

/** Returns the button for an open finding, if the UI can do anything about it. */
function useCure(): (check: Check) => ReactNode {
  const { isAdmin, canWrite } = useSession();
  const opens = (label: string, dialog: ReactNode) => (
    <DialogButton small dialog={dialog}>
      {label}
    </DialogButton>
  );
  const leads = (label: string, to: string) => (
    <LinkButton small to={to}>
      {label}
    </LinkButton>
  );
  return ({ name, level, code = "", about }) => {
    const [, page, path] = subjects[name] ?? [];
    const [first] = about?.first ?? [];
    if (!canWrite || name === "state") return null;
    if (curedByHa.includes(code)) return opens("Turn on HA", <TurnOnHaDialog code={code} />);
    if (curedByBackup.test(code)) return opens("Back up now", <BackUpDialog code={code} />);
    if (curedBySchedule.includes(code)) {
      const plans = isAdmin && code !== "has_excluded_volume";
      return plans ? opens("Set up", <ProtectDialog />) : leads("Open schedules", "/backups/schedules");
    }
    if (about?.type === "backup_schedule" && first) {
      const run = () => api.post(`${schedulesUrl}/${first.id}/run`);
      return (
        <Button small onClick={() => perform(run, "The schedule is running.")}>
          Run now
        </Button>
      );
    }
    if (!isAdmin) return null;
    if (stepsOfProtect.includes(name) && level === "gap") return opens("Set up", <ProtectDialog />);
    // The finding itself links to the servers, volumes and images that it is about.
    const linked = ["server", "volume", "image"].includes(about?.type ?? "");
    return path && !linked && leads(`Open ${page}`, path);
  };
}

const icons = { problem: X, gap: TriangleAlert };

function Item({ check, cure }: { check: Check; cure?: ReactNode }) {
  const { name, level } = check;
  const Icon = icons[level as keyof typeof icons] ?? Tick;
  return (
    <li className={level}>
      <span className={`medal ${toneOf(level)}`} role="img" aria-label={level === "ok" ? "passed" : level}>
        <Icon />
      </span>
      <div>
        <h3>{subjects[name]?.[0] ?? name}</h3>
        <p>
          <Finding check={check} plain />
        </p>
        {name === "state" && check.cure && (
          <p>
            Only root can do this, on a node: <Command text={check.cure} />
          </p>
        )}
      </div>
      {cure}
    </li>
  );
}

export function Checklist({ status }: { status: Schemas["Status"] }) {
  const cureOf = useCure();
  const open = status.checks.filter(({ level }) => level !== "ok");
  const passed = status.checks.filter(({ level }) => level === "ok");
  const all = [...passed, ...open.toReversed()];
  if (all.length === 0) return null;
  const progress = (
    <>
      <span className="muted">
        {passed.length} of {all.length} passed
      </span>
      <span className="checklist-progress" aria-hidden="true">
        {all.map(({ text, level }) => (
          <span key={text} className={level} />
        ))}
      </span>
    </>
  );
  return (
    <Section title="Checklist" actions={progress}>
      <ul className="checklist" aria-label="Findings">
        {open.map((check) => (
          <Item key={check.text} check={check} cure={cureOf(check)} />
        ))}
        {passed.map((check) => (
          <Item key={check.text} check={check} />
        ))}
      </ul>
    </Section>
  );
}
