// What has become of each server of a host that does not answer, and what can be done about it.

import { Link } from "react-router";
import { api } from "../../api/client";
import type { Schemas } from "../../api/schemas";
import { useSession } from "../../auth/session";
import {
  Badge,
  Button,
  LinkButton,
  Loaded,
  openDialog,
  Page,
  perform,
  Section,
  Status,
  Table,
  Time,
  type Column,
  type Tone,
} from "../../components";
import { ObjectLink } from "../../components/objects";
import { nameOf } from "../../format";
import { hostPath } from "../hosts/nodes";
import { useServerActions } from "../servers/actions";
import { Evacuate } from "../servers/moveDialogs";
import { RecoverDialog } from "../servers/RecoverDialog";
import { HostLink } from "../servers/display";
import { serverPath, type Server } from "../servers/server";
import { ReplaceDialog, ReplacementProgress, useReplacements, type Replacement } from "./Replacement";
import { RestoreDialog } from "./RestoreDialog";
import { consequences, headline, useIncidents, type Incident } from "./story";

type Affected = Schemas["IncidentServer"];

const outlooks: Record<NonNullable<Affected["outlook"]>, [Tone, string, string]> = {
  will_restart: ["busy", "will restart", "Wait: it restarts on another host by itself."],
  restarting: ["busy", "restarting", "Wait: it is starting on another host."],
  no_capacity: ["bad", "host down", "No other host can take it. It restarts as soon as one can."],
  waiting: ["bad", "host down", "It comes back with its host."],
  failed: ["bad", "error", "It could not be started on another host."],
};

const evacuations: Record<NonNullable<Affected["evacuation"]>, string> = {
  keeps_data: "An evacuation keeps its data.",
  loses_data: "An evacuation erases its local disks.",
  impossible: "It cannot be evacuated.",
};

/** Whether the result of a replacement no longer says what is so, because another host has failed. */
function outdates({ host, since, down }: Incident, { node, ended, servers }: Replacement): boolean {
  if (!ended || host === node.name) return false;
  return new Date(since) > new Date(ended) || down.some(({ id }) => servers.some((s) => s.id === id));
}

export default function IncidentPage() {
  const query = useIncidents();
  const replacements = useReplacements().filter(
    (r) => !query.data?.some((incident) => outdates(incident, r)),
  );
  const isBeingReplaced = ({ host }: Incident) =>
    replacements.some(({ node, status }) => node.name === host && status === "running");
  return (
    <Page title="Incident">
      {replacements.map((r) => (
        <ReplacementProgress key={r.node.id} replacement={r} />
      ))}
      <Loaded query={query}>
        {(incidents) =>
          incidents.length === 0 ? (
            <div className="empty">
              <p>No host is down.</p>
              <Link to="/events">The events show what happened before.</Link>
            </div>
          ) : (
            incidents
              .filter((incident) => !isBeingReplaced(incident))
              .map((incident) => <Story key={incident.host ?? incident.since} incident={incident} />)
          )
        }
      </Loaded>
    </Page>
  );
}

function Story({ incident }: { incident: Incident }) {
  const { isAdmin } = useSession();
  const { host, down, restarted } = incident;
  const identity: (Column<Affected> | false)[] = [
    { title: "Server", cell: (s) => <ObjectLink area="servers" object={s} /> },
    isAdmin && { title: "Project", optional: true, cell: (s) => nameOf(s.project) },
  ];
  const partial = (shown: Affected[], all: number) =>
    all > shown.length && ` (the first ${shown.length} of ${all})`;
  return (
    <Section
      title={headline(incident)}
      description={consequences(incident)}
      actions={
        host && (
          <>
            <LinkButton to={hostPath(host)}>Open the host</LinkButton>
            {incident.state !== "suspected" && (
              <Button variant="primary" onClick={() => openDialog(<ReplaceDialog host={host} />)}>
                Replace this host
              </Button>
            )}
          </>
        )
      }
    >
      {down.length > 0 && (
        <>
          <h3>Still down{partial(down, incident.down_count)}</h3>
          <Table
            label="Servers that are down"
            rows={down}
            empty={null}
            columns={[
              ...identity,
              { title: "What happens", cell: (s) => <Outlook server={s} /> },
              {
                title: "Last backup",
                optional: true,
                cell: (s) => (
                  <>
                    {s.backup ? <Time value={s.backup.time} /> : <span className="muted">None</span>}{" "}
                    {s.loss?.outcome === "partial" && <Badge tone="bad">A disk has none</Badge>}
                  </>
                ),
              },
              {
                title: "Instead of waiting",
                sort: false,
                cell: (s) => <Remedies server={s} incident={incident} />,
              },
            ]}
          />
        </>
      )}
      {restarted.length > 0 && (
        <>
          <h3>Restarted{partial(restarted, incident.restarted_count)}</h3>
          <Table
            label="Servers that restarted"
            rows={restarted}
            empty={null}
            columns={[
              ...identity,
              { title: "Status", cell: (s) => <Status server value={s.status} /> },
              isAdmin && { title: "Now on", cell: (s) => <HostLink name={s.host} /> },
            ]}
          />
        </>
      )}
    </Section>
  );
}

function Outlook({ server: { outlook = "waiting", evacuation, status } }: { server: Affected }) {
  const { isAdmin } = useSession();
  const [tone, label, text] = outlooks[outlook];
  return (
    <div className="incident-outlook">
      <Badge tone={tone}>{label}</Badge>
      <p>
        {status === "SHUTOFF" && "It was stopped. "}
        {text} {isAdmin && outlook === "waiting" && evacuation && evacuations[evacuation]}
      </p>
    </div>
  );
}

function Remedies({ server, incident }: { server: Affected; incident: Incident }) {
  const { isAdmin, canWrite } = useSession();
  const actionsFor = useServerActions();
  const { outlook, evacuation, backup } = server;
  if (incident.state === "suspected" || outlook === "will_restart" || outlook === "restarting") return null;
  const evacuate = async () => {
    const shown = await api.get<{ server: Server }>(serverPath(server.id));
    const action = actionsFor(shown.server).find(({ label }) => label === "Evacuate");
    if (!action) throw new Error(`${nameOf(server)} cannot be evacuated now.`);
    if (evacuation === "keeps_data") action.run();
    else openDialog(<Evacuate server={shown.server} erase />);
  };
  const mayEvacuate = outlook === "waiting" && evacuation !== "impossible";
  const mayRestore = backup && canWrite;
  const mayRecover = isAdmin && !!server.kept_copies;
  const recover = async () => {
    const shown = await api.get<{ server: Server }>(serverPath(server.id));
    openDialog(<RecoverDialog server={shown.server} />);
  };
  if (!mayRestore && !mayRecover && !(mayEvacuate && isAdmin)) {
    return (
      <span className="muted">
        {mayEvacuate && evacuation === "keeps_data" ? "Ask an administrator to evacuate it." : "–"}
      </span>
    );
  }
  return (
    <div className="row">
      {mayRecover && (
        <Button small onClick={() => perform(recover)}>
          Recover
        </Button>
      )}
      {mayRestore && (
        <Button small onClick={() => openDialog(<RestoreDialog server={server} backup={backup} />)}>
          Restore
        </Button>
      )}
      {mayEvacuate && isAdmin && (
        <Button
          small
          variant={evacuation === "keeps_data" ? "secondary" : "destructive"}
          onClick={() => perform(evacuate)}
        >
          {evacuation === "keeps_data" ? "Evacuate" : "Erase and evacuate"}
        </Button>
      )}
    </div>
  );
}
