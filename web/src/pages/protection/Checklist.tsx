// The findings of the status as a checklist. An open one has a button for its remedy.

import { Check as Tick, TriangleAlert, X } from "lucide-react";
import type { Schemas } from "../../api/schemas";
import { useSession } from "../../auth/session";
import { LinkButton, Section } from "../../components";
import { Finding } from "../overview/Problems";
import { Command } from "./Command";
import { RemedyButton } from "./RemedyButton";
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
  networks: ["Networks"],
  encryption: ["Encryption of the hosts", "hosts", "/hosts"],
  certificate: ["Certificates", "settings", "/settings/certificate"],
};

/** Shows the remedy of an open finding, or else the way to the page of its subject. */
function Cure({ check: { name, code = "", about, remedy } }: { check: Check }) {
  const { isAdmin, canWrite } = useSession();
  const leavesOut = code === "has_excluded_volume";
  const [, page, path] = subjects[leavesOut ? "schedule" : name] ?? [];
  if (remedy) return canWrite && <RemedyButton remedy={remedy} code={code} />;
  // Otherwise the finding itself links to what it is about.
  const linked = about && about.type !== "node" && !leavesOut;
  return (
    (isAdmin || leavesOut) &&
    path &&
    !linked && (
      <LinkButton small to={path}>
        Open {page}
      </LinkButton>
    )
  );
}

const icons = { problem: X, gap: TriangleAlert };

function Item({ check }: { check: Check }) {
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
        {check.remedy?.action === "protect_as_root" && check.cure && (
          <p>
            Only root can do this, on a node: <Command text={check.cure} />
          </p>
        )}
      </div>
      {level !== "ok" && <Cure check={check} />}
    </li>
  );
}

export function Checklist({ status }: { status: Schemas["Status"] }) {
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
        {[...open, ...passed].map((check) => (
          <Item key={check.text} check={check} />
        ))}
      </ul>
    </Section>
  );
}
