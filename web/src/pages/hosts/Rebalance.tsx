// Suggests moves that even out the load of the hosts, and starts and stops a run that makes them.

import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { Link } from "react-router";
import { api, cluster } from "../../api/client";
import { typeName } from "../../api/names";
import { poll, useGet } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import { Button, FormDialog, Loaded, Notice, openDialog, perform, Section, Table } from "../../components";
import { ObjectLink } from "../../components/objects";
import { printable } from "../../format";
import { EventList } from "../events/EventList";
import { HostLink } from "./parts";

interface State {
  rebalance: Schemas["Rebalancing"];
}

const rebalanceUrl = `${cluster}/rebalance`;
/** Leaves out the plan, for which the node asks every host for its load. */
const withoutPlan = "?moves=false";

const modes: Record<string, string> = {
  off: "The cluster evens out the load of its hosts only when you ask.",
  suggest: "The cluster suggests moves that even out the load of its hosts.",
  auto: "The cluster evens out the load of its hosts when it has been uneven for 5 minutes.",
};

const areas: Record<string, string | undefined> = { router: "routers", load_balancer: "load-balancers" };

export function Rebalancing() {
  const query = useGet<State>(rebalanceUrl + withoutPlan);
  const [asked, setAsked] = useState(false);
  const state = query.data?.rebalance;
  const planned = asked || state?.mode !== "off";
  const stop = () =>
    perform(
      () => api.post(`${rebalanceUrl}/stop${withoutPlan}`),
      "Stopped rebalancing. A migration that has begun continues.",
    );
  return (
    <Section
      title="Rebalancing"
      description={
        state && (
          <>
            {modes[state.mode]} You can change that in the <Link to="/settings">settings</Link>.
          </>
        )
      }
      actions={
        state?.running ? (
          <Button onClick={stop}>Stop rebalancing</Button>
        ) : (
          !planned && <Button onClick={() => setAsked(true)}>Suggest moves</Button>
        )
      }
    >
      <Loaded query={query}>
        {({ rebalance }) => (rebalance.running ? <Progress /> : planned && <Plan />)}
      </Loaded>
    </Section>
  );
}

function Progress() {
  return (
    <>
      <Notice tone="busy">
        Rebalancing is running. It makes one move at a time, and plans again after each. These are the latest
        moves.
      </Notice>
      <EventList filter={{ action: "node.rebalanced" }} limit={5} />
    </>
  );
}

function Plan() {
  const query = useQuery({
    queryKey: ["rebalancing plan"],
    queryFn: async ({ signal }) => (await api.get<State>(rebalanceUrl, { signal })).rebalance.moves,
    refetchInterval: poll.slow,
    staleTime: poll.slow,
    // The plan from before a run must not be shown after it.
    gcTime: 0,
  });
  return (
    <Loaded query={query}>
      {(moves) => (
        <>
          <Table
            label="Suggested moves"
            rows={moves.map((move) => ({ id: `${move.kind} ${move.id}`, move }))}
            empty="No move would even out the load."
            columns={[
              {
                title: "Name",
                cell: ({ move }) => <ObjectLink area={areas[move.kind] ?? "servers"} object={move} />,
              },
              { title: "Kind", cell: ({ move }) => typeName(move.kind) },
              { title: "From", cell: ({ move }) => <HostLink name={move.from} /> },
              { title: "To", cell: ({ move }) => <HostLink name={move.to} /> },
              {
                title: "Copies disks",
                optional: true,
                cell: ({ move }) => (move.copies_disk ? "Yes" : "No"),
              },
              { title: "Reason", optional: true, cell: ({ move }) => printable(move.reason) },
            ]}
          />
          {moves.length > 0 && (
            <div className="row">
              <Button onClick={() => openDialog(<StartDialog />)}>Rebalance now</Button>
            </div>
          )}
        </>
      )}
    </Loaded>
  );
}

function StartDialog() {
  return (
    <FormDialog
      title="Rebalance the cluster"
      submitLabel="Start"
      success="Started rebalancing."
      onSubmit={() => api.post(rebalanceUrl + withoutPlan)}
    >
      <p>
        Servers are migrated live, one at a time. The cluster plans again after each move, so the moves can
        differ from the suggested ones.
      </p>
      <p>A router or load balancer that moves loses its open connections.</p>
    </FormDialog>
  );
}
