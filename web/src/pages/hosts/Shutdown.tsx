// Shuts the whole cluster down, and starts it again.

import { Link } from "react-router";
import { api, cluster } from "../../api/client";
import { poll, useGet } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import { useSession } from "../../auth/session";
import {
  Button,
  CheckField,
  FormDialog,
  Notice,
  openDialog,
  perform,
  Section,
  Table,
} from "../../components";
import { printable } from "../../format";

type Shutdown = Schemas["Shutdown"];

const shutdownUrl = `${cluster}/shutdown`;

const titles: Record<string, string | undefined> = {
  stopping: "The cluster is shutting down",
  failed: "The shutdown is not complete",
  stopped: "The cluster is shut down",
};

const steps: Record<string, string | undefined> = {
  stopping: "Shutting its servers down",
  failed: "Failed",
  stopped: "Its servers are off",
  down: "Down",
  returned: "Has booted again",
};

const names = (all: string[]) => all.map((name) => printable(name)).join(", ");

/** Returns the present shutdown, if there is one and the user may see it. */
function useShutdown(every: number): Shutdown | undefined {
  const { isAdmin } = useSession();
  const shutdown = useGet<{ shutdown: Shutdown }>(isAdmin && shutdownUrl, { every }).data?.shutdown;
  return shutdown?.status === "none" ? undefined : shutdown;
}

export function ShutdownDialog() {
  const present = useShutdown(poll.normal);
  return (
    <FormDialog
      title="Shut down the cluster"
      submitLabel="Shut down all servers"
      danger
      onSubmit={(values) =>
        api.post(shutdownUrl, {
          shutdown: { power_off: values.checked("power_off"), force: values.checked("force") },
        })
      }
    >
      <p>
        The servers of all projects shut down, in reverse start order. They start again when most hosts have
        rebooted, or when you start the cluster.
      </p>
      <CheckField
        name="power_off"
        label="Power off the hosts"
        defaultChecked={present?.power_off}
        disabled={present?.power_off}
        hint="This page then stops working until you switch them on."
      />
      <CheckField
        name="force"
        label="Force"
        defaultChecked={present?.force}
        disabled={present?.force}
        hint="Also cut the power of paused servers, and of those whose stop would fail at their time limit."
      />
    </FormDialog>
  );
}

/** Tells administrators why servers are off. */
export function ShutdownBanner() {
  const shutdown = useShutdown(poll.normal);
  return (
    shutdown && (
      <Notice tone="warn">
        {titles[shutdown.status]}, and no server can start. <Link to="/hosts">Show the progress</Link>
      </Notice>
    )
  );
}

export function startCluster(): void {
  perform(() => api.post(`${cluster}/start`), "The servers are starting.");
}

export function ShutdownProgress() {
  const shutdown = useShutdown(poll.fast);
  if (!shutdown) return null;
  return (
    <Section
      boxed
      title={titles[shutdown.status] ?? shutdown.status}
      actions={
        <>
          <Button variant="destructive" onClick={() => openDialog(<ShutdownDialog />)}>
            Power off or force
          </Button>
          <Button variant="primary" onClick={startCluster}>
            Start the cluster
          </Button>
        </>
      }
    >
      {shutdown.power_off && <Notice>The hosts power off when all servers are off.</Notice>}
      {shutdown.forced_off.length > 0 && (
        <Notice tone="warn">
          These servers did not shut down in time, so their power was cut: {names(shutdown.forced_off)}
        </Notice>
      )}
      <Table
        label="Shutdown of the hosts"
        rows={shutdown.nodes.map((n) => ({ ...n, id: n.name }))}
        empty="There are no hosts."
        columns={[
          { title: "Host", cell: (n) => printable(n.name) },
          { title: "Step", cell: (n) => printable(n.problem) || (steps[n.step] ?? n.step) },
          { title: "Still on", cell: (n) => names(n.running) },
        ]}
      />
    </Section>
  );
}
