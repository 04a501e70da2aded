// What a failure would cost, and which protection is missing. "kilonova status" shows the same.

import { Flame, ServerCrash, type LucideIcon } from "lucide-react";
import { Link } from "react-router";
import { api, cluster } from "../../api/client";
import { poll } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import { useSession } from "../../auth/session";
import { Badge, Loaded, Message, Page, perform, Section, Table, Time, type Actions } from "../../components";
import { DialogButton, ObjectLink } from "../../components/objects";
import { nameOf, printable } from "../../format";
import { useHasTarget } from "../backups/backup";
import { Legend, StateBar, type Counts } from "../overview/squares";
import { changeProtection } from "../servers/protect";
import { Checklist } from "./Checklist";
import { ProtectDialog } from "./ProtectDialog";
import { toneOf, useStatus, type Check, type ServerStatus } from "./status";
import "./protection.css";

const mostServers = 200;

const failovers: Record<string, [level: string, text: string] | undefined> = {
  protected: ["ok", "Protected"],
  pending: ["gap", "Being set up"],
  unprotected: ["problem", "Not protected"],
};

function Failover({ server }: { server: ServerStatus }) {
  const state = failovers[server.failover];
  return state ? <Badge tone={toneOf(state[0])}>{state[1]}</Badge> : <Badge>Off</Badge>;
}

const when = (time: string | null) => (time ? <Time value={time} /> : <span className="muted">None</span>);

const unsavedDisks = ({ disks }: ServerStatus) =>
  disks
    .filter((disk) => !disk.last_backup && !disk.disposable)
    .map(({ id, name }) => (id ? nameOf({ id, name }) : "its own disks"))
    .join(", ");

function Faults({ gaps }: { gaps: Check[] }) {
  return gaps
    .filter(({ level }) => level === "problem")
    .map(({ text }) => (
      <div key={text} className="muted">
        <Message text={printable(text)} />
      </div>
    ));
}

function useServerActions(): ((server: ServerStatus) => Actions) | undefined {
  const { canWrite } = useSession();
  const hasTarget = useHasTarget();
  if (!canWrite) return undefined;
  return (server) => {
    const name = nameOf(server);
    const change = (to: Schemas["ProtectionChange"], done: string) => () =>
      perform(() => changeProtection(server, to), done);
    const backUp = () => api.post(`${cluster}/backups`, { backup: { server: server.id } });
    return [
      server.gaps.some(({ remedy }) => remedy?.action === "turn_on_ha") && {
        label: "Turn on HA",
        run: change({ ha: true }, `Turned on high availability for ${name}.`),
      },
      hasTarget && { label: "Back up now", run: () => perform(backUp, `${name} is being backed up.`) },
      server.disposable
        ? {
            label: "Mark as needing protection",
            run: change({ disposable: false }, `${name} needs protection.`),
          }
        : { label: "Mark as disposable", run: change({ disposable: true }, `${name} needs no protection.`) },
    ];
  };
}

function Servers({ status: { servers, total } }: { status: Schemas["Status"] }) {
  const { isAdmin } = useSession();
  const description =
    total > servers.length ? `These are the ${servers.length} least protected of ${total}.` : undefined;
  return (
    <Section title="Servers" description={description}>
      <Table
        label="Protection of servers"
        rows={servers}
        empty="There are no servers."
        actions={useServerActions()}
        columns={[
          {
            title: "Server",
            cell: (s) => (
              <>
                <Link to={`/servers/${s.id}`}>{nameOf(s)}</Link> {s.disposable && <Badge>Disposable</Badge>}
                <Faults gaps={s.gaps} />
              </>
            ),
          },
          isAdmin && { title: "Project", optional: true, cell: (s) => nameOf(s.project) },
          { title: "Failover", cell: (s) => <Failover server={s} /> },
          {
            title: "Last backup",
            cell: (s) =>
              s.cluster_loss.outcome === "partial" ? (
                <Badge tone="warn">Lacks {unsavedDisks(s)}</Badge>
              ) : (
                when(s.last_backup)
              ),
          },
          { title: "Next backup", optional: true, cell: (s) => when(s.next_backup) },
          { title: "Off-site copy", optional: true, cell: (s) => when(s.off_site_copy) },
          {
            title: "Restore test",
            optional: true,
            cell: (s) => (
              <>
                {s.last_test && !s.test_passed && <Badge tone="bad">Failed</Badge>} {when(s.last_test)}
              </>
            ),
          },
        ]}
      />
    </Section>
  );
}

const volumeLosses: Record<string, string | undefined> = {
  intact: "Keeps its data",
  restore: "Needs a restore",
  lost: "Is lost",
};

function Volumes({ status: { volumes, volume_total: total } }: { status: Schemas["Status"] }) {
  const { isAdmin } = useSession();
  const description =
    total > volumes.length ? `These are the ${volumes.length} least protected of ${total}.` : undefined;
  return (
    <Section title="Detached volumes" description={description}>
      <Table
        label="Protection of detached volumes"
        rows={volumes.map((v) => ({ ...v, id: v.id ?? "" }))}
        empty={null}
        columns={[
          {
            title: "Volume",
            cell: (v) => (
              <>
                <ObjectLink area="volumes" object={v} /> {v.disposable && <Badge>Disposable</Badge>}
                <Faults gaps={v.gaps} />
              </>
            ),
          },
          isAdmin && { title: "Project", optional: true, cell: (v) => nameOf(v.project) },
          { title: "Without its host", cell: (v) => volumeLosses[v.host_loss.outcome] },
          { title: "Last backup", cell: (v) => when(v.last_backup) },
          { title: "Next backup", optional: true, cell: (v) => when(v.next_backup) },
          { title: "Off-site copy", optional: true, cell: (v) => when(v.off_site_copy) },
        ]}
      />
    </Section>
  );
}

function Loss({
  Icon,
  title,
  text,
  counts = {},
}: {
  Icon: LucideIcon;
  title: string;
  text: string;
  counts?: Counts;
}) {
  return (
    <section className="panel">
      <h2>
        <Icon /> {title}
      </h2>
      <StateBar counts={counts} />
      {Object.keys(counts).length > 1 && <Legend counts={counts} label={title} />}
      <p>{text}</p>
    </section>
  );
}

export default function ProtectionPage() {
  const { isAdmin } = useSession();
  const protect = isAdmin && (
    <DialogButton variant="primary" dialog={<ProtectDialog />}>
      Protect cluster
    </DialogButton>
  );
  return (
    <Page title="Protection" description="What a failure would cost, and what is missing." actions={protect}>
      <Loaded query={useStatus(mostServers, poll.normal)}>
        {({ status }) => (
          <>
            {status.host_loss && (
              <div className="protection-losses">
                <Loss
                  Icon={ServerCrash}
                  title="If their host is lost"
                  text={status.host_loss}
                  counts={status.host_outcomes}
                />
                <Loss
                  Icon={Flame}
                  title="If the cluster is lost"
                  text={status.cluster_loss}
                  counts={status.cluster_outcomes}
                />
              </div>
            )}
            <Checklist status={status} />
            <Servers status={status} />
            {status.volume_total > 0 && <Volumes status={status} />}
          </>
        )}
      </Loaded>
    </Page>
  );
}
