// The overview for members and readers.

import { Link } from "react-router";
import { compute } from "../../api/client";
import { useGet } from "../../api/query";
import { useSession } from "../../auth/session";
import { Loaded, Section } from "../../components";
import { useKeptOff } from "../backups/keptOff";
import { Quotas } from "../identity/Quotas";
import { useStatus } from "../protection/status";
import { FirstSteps, NoQuorum } from "./notices";
import { findings, Problems } from "./Problems";
import {
  Legend,
  mostServersRead,
  onDeadHost,
  ServerMarks,
  stateOf,
  tally,
  type ServerSummary,
} from "./squares";

export function ProjectOverview() {
  const { project } = useSession();
  const query = useGet<{ servers: ServerSummary[] }>(
    `${compute}/servers/detail?limit=${mostServersRead + 1}`,
  );
  const status = useStatus(0).data?.status;
  // A project that seemed empty may not be empty any more.
  const known = query.error && query.data?.servers.length === 0 ? undefined : query.data;
  return (
    <>
      <NoQuorum error={query.error} />
      <Problems problems={findings(status, "problem")} />
      <Loaded
        query={{
          data: known,
          error: query.error,
          dataUpdatedAt: query.dataUpdatedAt,
          refetch: query.refetch,
        }}
      >
        {({ servers }) =>
          servers.length === 0 ? <FirstSteps subject="project" /> : <Servers servers={servers} />
        }
      </Loaded>
      <Quotas projectId={project.id} />
    </>
  );
}

function Servers({ servers }: { servers: ServerSummary[] }) {
  const shown = servers.slice(0, mostServersRead).reverse();
  const keptOff = useKeptOff();
  const state = (server: ServerSummary) =>
    onDeadHost(server) ? "unknown" : keptOff(server.id) ? "elsewhere" : stateOf(server);
  return (
    <Section
      boxed
      title="Servers"
      description={servers.length > shown.length && `These are the newest ${shown.length}.`}
      actions={<Link to="/servers">All servers</Link>}
    >
      <ServerMarks servers={shown} state={state} />
      <Legend counts={tally(shown.map((server) => [state(server), 1]))} />
    </Section>
  );
}
