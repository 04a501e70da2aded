// What is wrong now.

import { Fragment, useState, type ReactNode } from "react";
import { Link } from "react-router";
import { pageOf } from "../../api/names";
import type { Schemas } from "../../api/schemas";
import { useSession } from "../../auth/session";
import { Badge, Button, Message, Section } from "../../components";
import { nameOf, printable } from "../../format";
import type { Check } from "../protection/status";

export interface Problem {
  key: string;
  tone: "bad" | "warn";
  label: string;
  text: ReactNode;
}

const shownAtFirst = 6;
const mostLinks = 3;

const pages: Record<string, [path: string, label: string] | undefined> = {
  failover: ["/hosts", "Failover"],
  capacity: ["/capacity", "Capacity"],
};

/** Schedules and targets have no pages of their own. */
const lists: Record<string, string | undefined> = {
  backup_schedule: "/backups/schedules",
  snapshot_schedule: "/snapshots",
  backup_target: "/backups/targets",
};

/** Shows a finding with links to the first objects that it is about, or else, unless plain, to its cure. */
export function Finding({ check: { name, text, about }, plain }: { check: Check; plain?: boolean }) {
  const { isAdmin } = useSession();
  const links = (about?.first ?? []).slice(0, mostLinks).map((object, i) => {
    const to = pageOf({ ...object, type: about?.type }, isAdmin) ?? lists[about?.type ?? ""];
    return (
      <Fragment key={object.id}>
        {i > 0 && ", "}
        {to ? <Link to={to}>{nameOf(object)}</Link> : nameOf(object)}
      </Fragment>
    );
  });
  if (!about?.after) {
    const [to, label] = pages[name] ?? ["/protection", "Details"];
    return (
      <>
        <Message text={printable(text)} /> {about ? links : !plain && <Link to={to}>{label}</Link>}
      </>
    );
  }
  return (
    <>
      {about.before}
      {links}
      {about.count > mostLinks && ` and ${about.count - mostLinks} more`}
      <Message text={printable(about.after)} />
    </>
  );
}

/** Returns the findings of the status that have one level. */
export function findings(status: Schemas["Status"] | undefined, level: "problem" | "gap"): Problem[] {
  return (status?.checks ?? [])
    .filter((check) => check.level === level)
    .map((check) => ({
      key: check.text,
      tone: level === "problem" ? "bad" : "warn",
      label: check.name.replace("-", " "),
      text: <Finding check={check} />,
    }));
}

/** Lists problems, or risks if it has that title. Without any, it shows nothing. */
export function Problems({ problems, title }: { problems: Problem[]; title?: "Risks" }) {
  const [all, setAll] = useState(false);
  if (problems.length === 0) return null;
  return (
    <Section
      title={title ?? "Needs attention"}
      actions={
        problems.length > shownAtFirst && (
          <Button small onClick={() => setAll(!all)}>
            {all ? "Show fewer" : `Show all ${problems.length}`}
          </Button>
        )
      }
    >
      <ul className="panel findings problems" aria-label={title ?? "Problems"}>
        {problems.slice(0, all ? undefined : shownAtFirst).map(({ key, tone, label, text }) => (
          <li key={key}>
            <Badge tone={tone}>{label}</Badge>
            <p>{text}</p>
          </li>
        ))}
      </ul>
    </Section>
  );
}
