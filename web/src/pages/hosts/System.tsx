// A host's operating system: its kernel, updates, links and log.

import { useLayoutEffect, useRef, useState } from "react";
import { request } from "../../api/client";
import { poll, useGet } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import {
  Badge,
  Button,
  CheckField,
  Loaded,
  Notice,
  openDialog,
  perform,
  Properties,
  Section,
  Table,
  Time,
} from "../../components";
import { count, duration, printable } from "../../format";
import { nodeRoute, type Host } from "./nodes";
import { RebootDialog, UpdateDialog } from "./Roll";

type HostSystem = Schemas["HostSystem"];

const linkKinds: Record<string, string> = { nic: "NIC", bond: "Bond", bridge: "Bridge", vlan: "VLAN" };

export function System({ host }: { host: Host }) {
  const query = useGet<{ system: HostSystem }>(host.state === "up" && `${nodeRoute(host.id)}/system`);
  if (host.state !== "up") return <p className="muted">The system is shown when the host is up.</p>;
  return (
    <Loaded query={query}>
      {({ system }) => (
        <>
          <Section
            boxed
            title="Operating system"
            actions={<Button onClick={() => openDialog(<RebootDialog host={host} />)}>Reboot</Button>}
          >
            <Properties
              items={[
                ["System", printable(system.os)],
                ["Kernel", <code>{printable(system.kernel)}</code>],
                ["Uptime", duration(Math.max(0, query.dataUpdatedAt - Date.parse(system.booted_at)) / 1000)],
                [
                  "Needs a reboot",
                  system.reboot_reasons.length ? `Yes: ${system.reboot_reasons.join(", ")}` : "No",
                ],
              ]}
            />
          </Section>
          <Links links={system.links} />
          <Updates host={host} system={system} />
        </>
      )}
    </Loaded>
  );
}

function Updates({ host, system }: { host: Host; system: HostSystem }) {
  const [checking, setChecking] = useState(false);
  const check = () => {
    setChecking(true);
    perform(
      () =>
        request("POST", `${nodeRoute(host.id)}/check-updates`, { stream: true }).finally(() =>
          setChecking(false),
        ),
      "Downloaded the package lists.",
    );
  };
  return (
    <Section
      title={system.updates.length ? count(system.updates.length, "pending update") : "Updates"}
      actions={
        <>
          <Button disabled={checking} onClick={check}>
            {checking ? "Checking…" : "Check for updates"}
          </Button>
          <Button onClick={() => openDialog(<UpdateDialog host={host} />)}>Install updates</Button>
        </>
      }
    >
      {system.updates_error ? (
        <Notice tone="warn">The updates are unknown: {printable(system.updates_error)}.</Notice>
      ) : (
        <Table
          label="Pending updates"
          rows={system.updates.map((u) => ({ ...u, id: u.package }))}
          empty={system.lists_from ? "No update is pending." : "The host has not checked for updates yet."}
          columns={[
            { title: "Package", cell: (u) => printable(u.package) },
            { title: "Installed", optional: true, cell: (u) => printable(u.installed) },
            { title: "Available", cell: (u) => printable(u.available) },
            { title: "Kind", cell: (u) => u.security && <Badge tone="warn">security</Badge> },
          ]}
        />
      )}
      {system.lists_from && (
        <p className="muted">
          The package lists last changed <Time value={system.lists_from} />.
        </p>
      )}
    </Section>
  );
}

function Links({ links }: { links: HostSystem["links"] }) {
  return (
    <Section title="Links">
      <Table
        label="Links"
        rows={links.map((link) => ({ ...link, id: link.name }))}
        empty="The host lists no links."
        columns={[
          { title: "Link", cell: (l) => <code>{printable(l.name)}</code> },
          { title: "Kind", cell: (l) => linkKinds[l.kind] ?? l.kind },
          {
            title: "State",
            cell: (l) => <Badge tone={l.up ? "good" : "neutral"}>{l.up ? "up" : "down"}</Badge>,
          },
          { title: "Mbit/s", numeric: true, optional: true, cell: (l) => l.speed_mbit || "" },
          { title: "MTU", numeric: true, optional: true, cell: (l) => l.mtu },
          { title: "Part of", cell: (l) => printable(l.master) },
          { title: "MAC address", optional: true, cell: (l) => <code>{l.mac}</code> },
          { title: "Addresses", cell: (l) => l.addresses.join(", ") },
        ]}
      />
    </Section>
  );
}

export function HostLog({ host }: { host: Host }) {
  const [kernel, setKernel] = useState(false);
  const query = useGet<{ lines: string[] }>(`${nodeRoute(host.id)}/log?lines=500&kernel=${kernel}`, {
    every: poll.normal,
  });
  return (
    <>
      <CheckField
        label="Show the kernel's messages instead of those of Kilonova and libvirt"
        onChange={(event) => setKernel(event.target.checked)}
      />
      <Loaded query={query}>{({ lines }) => <Lines text={lines.map(printable).join("\n")} />}</Loaded>
    </>
  );
}

/** Follows the end of the text, unless the user has scrolled up. */
function Lines({ text }: { text: string }) {
  const ref = useRef<HTMLPreElement>(null);
  const following = useRef(true);
  useLayoutEffect(() => {
    if (following.current) ref.current?.scrollTo(0, ref.current.scrollHeight);
  }, [text]);
  return (
    <pre
      ref={ref}
      className="panel host-log"
      role="group"
      aria-label="Log"
      tabIndex={0}
      onScroll={({ currentTarget: log }) => {
        following.current = log.scrollHeight - log.scrollTop - log.clientHeight < 20;
      }}
    >
      {text || "The log is empty."}
    </pre>
  );
}
