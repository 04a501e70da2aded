// The columns of the list of servers.

import { useState, type MouseEvent } from "react";
import { flushSync } from "react-dom";
import { Link, useLocation } from "react-router";
import { api } from "../../api/client";
import { Badge, Menu, plainState, toast, type Column } from "../../components";
import { ObjectLink } from "../../components/objects";
import {
  bytes,
  count,
  duration,
  messageOf,
  microseconds,
  MiB,
  nameOf,
  percent,
  printable,
} from "../../format";
import { TrialBadge } from "../backups/running";
import { useServerActions } from "./actions";
import { Dash, HostLink, ReportedStatus } from "./display";
import type { Listed } from "./listed";
import { serverPath, type Server } from "./server";

/** The key is the API's name for the column's order. */
type ServerColumn = Column<Listed> & { key?: string };

const figure = { numeric: true, optional: true };
const rate = (n: number) => `${bytes(n)}/s`;

function measured(title: string, key: keyof Listed["load"], format: (n: number) => string): ServerColumn {
  const cell = ({ load: { [key]: value } }: Listed) =>
    value === undefined ? <Dash /> : <div className="server-load">{format(value)}</div>;
  return { title, key, ...figure, cell };
}

export function serverColumns(
  shown: Record<"isAdmin" | "canWrite" | "allProjects", boolean>,
  sort: string,
): ServerColumn[] {
  // A laptop has no room for all columns, so IOPS and latency take the place of two others.
  const byDisk = ["disk", "iops", "latency"].includes(sort);
  const columns: (ServerColumn | false)[] = [
    {
      title: "Name",
      key: "name",
      cell: (s) => (
        <>
          <ObjectLink area="servers" object={s} />
          {s.trial && " "}
          <TrialBadge trial={s.trial} />
          {s.elsewhere && " "}
          {s.elsewhere && <Badge tone="warn">{plainState(s.elsewhere)}</Badge>}
        </>
      ),
    },
    { title: "Status", key: "status", cell: (s) => <State server={s} /> },
    {
      title: "CPU",
      key: "cpu",
      numeric: true,
      cell: ({ load: { cpu }, vcpus }) => (
        <Load used={cpu !== undefined && percent(cpu)} of={count(vcpus, "vCPU")} />
      ),
    },
    {
      title: "Memory",
      key: "memory",
      ...figure,
      cell: ({ load: { memory }, memory_mib }) => (
        <Load used={!!memory && bytes(memory)} of={bytes(memory_mib * MiB)} />
      ),
    },
    measured("Disk", "disk", rate),
    byDisk && measured("IOPS", "iops", (n) => n.toFixed(0)),
    byDisk && measured("Latency", "latency", microseconds),
    measured("Network", "network", rate),
    !byDisk && {
      title: "Uptime",
      key: "uptime",
      ...figure,
      cell: ({ load }) => (load.uptime ? duration(load.uptime) : <Dash />),
    },
    { title: "Protection", key: "protection", optional: true, cell: (s) => <Protection server={s} /> },
    {
      title: "Addresses",
      key: "address",
      optional: true,
      cell: (s) => <Addresses addresses={s.addresses} />,
    },
    !byDisk && { title: "Tags", key: "tags", optional: true, cell: (s) => <Tags tags={s.tags} /> },
    shown.allProjects && {
      title: "Project",
      key: "project",
      optional: true,
      cell: (s) => <ObjectLink area="projects" object={s.project} />,
    },
    shown.isAdmin && { title: "Host", key: "host", optional: true, cell: (s) => <HostLink name={s.host} /> },
    shown.canWrite && { title: "", cell: (s) => <RowMenu row={s} /> },
  ];
  return columns.filter((column) => !!column);
}

function State({ server: { status, task, progress, locked, host, host_down } }: { server: Listed }) {
  return (
    <span className="row server-status">
      {host_down ? <Badge tone="bad">host down</Badge> : <ReportedStatus status={status} host={host} />}
      {task && (
        <Badge tone="busy">
          {plainState(task)}
          {!!progress && ` ${progress} %`}
        </Badge>
      )}
      {locked && <Badge>locked</Badge>}
    </span>
  );
}

function Load({ used, of }: { used: string | false; of: string }) {
  return (
    <div className="server-load">
      {used || <Dash />} <small className="muted">of {of}</small>
    </div>
  );
}

function Addresses({ addresses }: { addresses: string[] }) {
  if (addresses.length === 0) return <Dash />;
  return (
    <span className="server-addresses">
      {addresses.map((address) => (
        <code key={address}>{address} </code>
      ))}
    </span>
  );
}

function Protection({ server: { protection } }: { server: Listed }) {
  const { ha, replica, reason = "" } = protection;
  if (ha === "protected") return <Badge tone="good">HA</Badge>;
  if (ha === "off") return <span className="muted">{replica === "current" ? "Replica only" : "None"}</span>;
  return (
    <span title={`It asks for HA, but ${printable(reason)}.`}>
      <Badge tone={replica === "building" ? "busy" : "warn"}>
        {replica === "building" ? "copying" : "at risk"}
      </Badge>
    </span>
  );
}

function Tags({ tags }: { tags: string[] }) {
  const { search } = useLocation();
  if (tags.length === 0) return <Dash />;
  const filtered = (tag: string) => {
    const params = new URLSearchParams(search);
    params.delete("offset");
    params.set("tag", tag);
    return `/servers?${params}`;
  };
  return (
    <span className="row server-status">
      {tags.map((tag) => (
        <Link key={tag} className="server-tag" to={filtered(tag)}>
          {printable(tag)}
        </Link>
      ))}
    </span>
  );
}

/** The actions need the whole server, so the menu reads that each time before it opens. */
function RowMenu({ row }: { row: Listed }) {
  const actionsFor = useServerActions();
  const [server, setServer] = useState<Server>();
  const open = (event: MouseEvent) => {
    const button = (event.target as Element).closest<HTMLButtonElement>("[aria-haspopup]");
    const menu = button?.popoverTargetElement as HTMLElement | undefined;
    if (!menu || menu.matches(":popover-open")) return;
    event.preventDefault();
    api.get<{ server: Server }>(serverPath(row.id)).then(
      (reply) => {
        flushSync(() => setServer(reply.server));
        if (menu.isConnected) menu.togglePopover(true);
      },
      (error: unknown) => toast(messageOf(error), "bad"),
    );
  };
  const actions = server ? actionsFor(server) : [{ label: "Loading…", run: () => undefined }];
  return (
    <span className="server-menu" onClickCapture={open}>
      <Menu label={`Actions for ${nameOf(row)}`} actions={actions} />
    </span>
  );
}
