// Upgrades or reboots all hosts, one at a time.

import { api, cluster } from "../../api/client";
import { poll, useGet } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import { Button, CheckField, FormDialog, Notice, perform, Section, Table } from "../../components";
import { printable } from "../../format";
import { HostLink } from "./parts";

const rollUrl = `${cluster}/roll`;

const steps: Record<string, string> = {
  waiting: "Waiting for its turn",
  draining: "Moving its servers away",
  running: "Running its hook",
  returning: "Coming back",
  recovering: "Waiting for replicas",
  done: "Done",
};

const titles: Record<string, string> = {
  running: "is running",
  paused: "is paused",
  failed: "has stopped",
  done: "is complete",
};

export function RollDialog() {
  return (
    <FormDialog
      title="Upgrade or reboot all hosts"
      submitLabel="Start"
      onSubmit={(values) =>
        api.post(rollUrl, { roll: { kind: values.text("kind"), cold: values.checked("cold") } })
      }
    >
      <p>The hosts take turns, and the first failure stops the rest.</p>
      <CheckField
        type="radio"
        name="kind"
        value="upgrade"
        label="Upgrade Kilonova"
        defaultChecked
        hint="Each host runs its upgrade hook, or upgrades the package with apt. Servers stay where they are."
      />
      <CheckField
        type="radio"
        name="kind"
        value="reboot"
        label="Reboot"
        hint="Running servers move to other hosts first."
      />
      <CheckField
        name="cold"
        label="Allow cold moves"
        hint="Before a reboot, a server that cannot be live-migrated is shut down, moved and started again."
      />
    </FormDialog>
  );
}

/** Shows the roll that is under way, or has ended within the last day. */
export function RollProgress() {
  const query = useGet<{ roll: Schemas["Roll"] }>(rollUrl, { every: poll.fast });
  const roll = query.data?.roll;
  const recent = roll?.nodes.some((n) => query.dataUpdatedAt - Date.parse(n.since) < 24 * 3600_000);
  if (!roll || roll.status === "none" || (roll.status === "done" && !recent)) return null;
  const button = (label: string, action: string, done: string) => (
    <Button onClick={() => perform(() => api.post(`${rollUrl}/${action}`), `${done} the ${roll.kind}.`)}>
      {label}
    </Button>
  );
  return (
    <Section
      boxed
      title={`The ${roll.kind} of all hosts ${titles[roll.status]}`}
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
      <Table
        label="Progress of the hosts"
        rows={roll.nodes.map((n) => ({ ...n, id: n.name }))}
        empty="There are no hosts."
        columns={[
          { title: "Host", cell: (n) => <HostLink name={n.name} /> },
          { title: "Step", cell: (n) => steps[n.step] ?? n.step },
          { title: "Version", optional: true, cell: (n) => printable(n.version) },
        ]}
      />
    </Section>
  );
}
