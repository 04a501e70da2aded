// Updates, upgrades or reboots hosts, one at a time.

import { useState } from "react";
import { api, cluster, request, withQuery } from "../../api/client";
import { poll, useGet } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import {
  Button,
  CheckField,
  FormDialog,
  Message,
  Notice,
  perform,
  Section,
  Table,
  TextField,
} from "../../components";
import { printable } from "../../format";
import type { Host } from "./nodes";
import { HostLink } from "./parts";

const rollUrl = `${cluster}/roll`;

const steps: Record<string, string> = {
  waiting: "Waiting for its turn",
  draining: "Moving its servers away",
  running: "Installing or rebooting",
  returning: "Coming back",
  recovering: "Bringing servers and replicas back",
  done: "Done",
};

const titles: Record<string, string> = {
  running: "is running",
  paused: "is paused",
  failed: "has stopped",
  done: "is complete",
};

/** The options of a roll that reboots one host or all, with the estimate of its copies. */
function RebootOptions({ host }: { host?: Host }) {
  const [cold, setCold] = useState(false);
  const [keep, setKeep] = useState(false);
  const query = useGet<{ estimate: Schemas["CopyEstimate"] }>(
    withQuery(`${rollUrl}/estimate`, { node: host?.id, cold, allow_no_ha: keep }),
  );
  return (
    <>
      <CheckField
        name="cold"
        label="Allow cold moves"
        onChange={(event) => setCold(event.target.checked)}
        hint="Before a reboot, a server that cannot be live-migrated is shut down, moved and started again."
      />
      <CheckField
        name="allow_no_ha"
        label="Leave replicas in place"
        onChange={(event) => setKeep(event.target.checked)}
        hint="That saves copying them, but their servers cannot fail over until the host is back."
      />
      {query.data?.estimate.text && <p>Servers move before each reboot. {query.data.estimate.text}</p>}
    </>
  );
}

export function UpdateDialog({ host }: { host?: Host }) {
  return (
    <FormDialog
      title={host ? `Install the updates of ${printable(host.name)}` : "Install all updates"}
      submitLabel="Install"
      onSubmit={(v) =>
        api.post(rollUrl, {
          roll: {
            kind: "update",
            node: host?.id,
            no_reboot: !v.checked("reboot"),
            cold: v.checked("cold"),
            allow_no_ha: v.checked("allow_no_ha"),
          },
        })
      }
    >
      <p>
        {!host && "The hosts take turns, and the first failure stops the rest. "}
        Servers keep running, and changed configuration files are kept.
      </p>
      <CheckField
        name="reboot"
        label="Reboot if an update needs it"
        defaultChecked
        hint="Running servers move to other hosts first, and return afterwards. A cluster that would lose its quorum is not rebooted."
      />
      <RebootOptions host={host} />
    </FormDialog>
  );
}

export function RebootDialog({ host }: { host: Host }) {
  return (
    <FormDialog
      title={`Reboot ${printable(host.name)}`}
      submitLabel="Reboot"
      onSubmit={(v) =>
        api.post(rollUrl, {
          roll: {
            kind: "reboot",
            node: host.id,
            cold: v.checked("cold"),
            allow_no_ha: v.checked("allow_no_ha"),
          },
        })
      }
    >
      <p>Its running servers move to other hosts first, and return afterwards.</p>
      <RebootOptions host={host} />
    </FormDialog>
  );
}

export function RollDialog() {
  const [kind, setKind] = useState("upgrade");
  return (
    <FormDialog
      title="Upgrade or reboot all hosts"
      submitLabel="Start"
      onChange={(values) => setKind(values.text("kind"))}
      onSubmit={(values) => {
        const body = values.file("package");
        return body
          ? request("POST", `${rollUrl}/package`, {
              body,
              stream: true,
              headers: { "Content-Type": "application/octet-stream" },
            })
          : api.post(rollUrl, {
              roll: { kind, cold: values.checked("cold"), allow_no_ha: values.checked("allow_no_ha") },
            });
      }}
    >
      <p>The hosts take turns, and the first failure stops the rest.</p>
      <CheckField
        type="radio"
        name="kind"
        value="upgrade"
        label="Upgrade Kilonova"
        defaultChecked
        hint="Servers stay where they are. Replicas fall behind while a host’s daemon restarts, and the roll waits for them."
      />
      <CheckField
        type="radio"
        name="kind"
        value="reboot"
        label="Reboot"
        hint="Running servers move to other hosts first, and return afterwards."
      />
      {kind === "reboot" ? (
        <RebootOptions />
      ) : (
        <TextField
          label="Package file"
          name="package"
          type="file"
          accept=".deb"
          hint="Root must have allowed uploads on each host. Without a file, the hosts use their APT repositories."
        />
      )}
    </FormDialog>
  );
}

/** Shows the roll that is under way, or has ended within the last day. With a host, it must be part of it. */
export function RollProgress({ host }: { host?: string }) {
  const query = useGet<{ roll: Schemas["Roll"] }>(rollUrl, { every: poll.fast });
  const roll = query.data?.roll;
  const nodes = roll?.nodes.filter((n) => !host || n.name === host) ?? [];
  const shownFor = host ? 3600_000 : 24 * 3600_000;
  const recent = nodes.some((n) => query.dataUpdatedAt - Date.parse(n.since) < shownFor);
  if (!roll || nodes.length === 0 || (roll.status === "done" && !recent)) return null;
  const [first, second] = roll.nodes;
  const subject = first && !second ? printable(first.name) : "all hosts";
  const button = (label: string, action: string, done: string) => (
    <Button onClick={() => perform(() => api.post(`${rollUrl}/${action}`), `${done} the ${roll.kind}.`)}>
      {label}
    </Button>
  );
  return (
    <Section
      boxed
      title={`The ${roll.kind} of ${subject} ${titles[roll.status]}`}
      actions={
        roll.status !== "done" && (
          <>
            {roll.status === "running"
              ? button("Pause", "pause", "Paused")
              : button("Resume", "resume", "Resumed")}
            {button("Cancel", "cancel", "Cancelled")}
          </>
        )
      }
    >
      {roll.fault && <Notice tone="bad">{roll.fault}</Notice>}
      {roll.unchanged && <Notice tone="warn">Nothing has changed: no host has found a newer package.</Notice>}
      <Table
        label="Progress of the hosts"
        rows={nodes.map((n) => ({ ...n, id: n.name }))}
        empty="There are no hosts."
        columns={[
          { title: "Host", cell: (n) => <HostLink name={n.name} /> },
          { title: "Step", cell: (n) => steps[n.step] ?? n.step },
          { title: "Result", cell: (n) => <Message text={printable(n.detail ?? "")} /> },
          { title: "Version", optional: true, cell: (n) => printable(n.version) },
        ]}
      />
    </Section>
  );
}
