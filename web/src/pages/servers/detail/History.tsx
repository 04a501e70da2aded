// A server's events, with the steps that its hosts took for each request.

import { Link } from "react-router";
import { withQuery } from "../../../api/client";
import { poll, useGet, useList } from "../../../api/query";
import { Badge, LinkButton, Loaded, Message, Notice, Section, Table, Time } from "../../../components";
import { parseTime, printable } from "../../../format";
import { EventList } from "../../events/EventList";
import { Dash } from "../display";
import { serverPath, words, type Server } from "../server";

interface ServerAction {
  action: string;
  request_id: string;
  start_time: string;
  /** Set if the action failed. */
  message: string | null;
}

interface Step {
  event: string;
  start_time: string;
  finish_time: string | null;
  result: string | null;
  details: string | null;
  host?: string | null;
}

const actionsPath = (server: Server) => `${serverPath(server.id)}/os-instance-actions`;

function useSteps(server: Server, request: string | undefined) {
  return useGet<{ instanceAction: { events: Step[] } }>(
    !!request && `${actionsPath(server)}/${encodeURIComponent(request)}`,
  );
}

export function History({ server }: { server: Server }) {
  const actions = useList<ServerAction>(actionsPath(server), "instanceActions").data;
  return (
    <Section
      title="History"
      description="What happened to this server and its disks, snapshots, backups and addresses, and who asked or what caused it."
      actions={
        <LinkButton small to={withQuery("/events", { server: server.id })}>
          Search
        </LinkButton>
      }
    >
      <EventList
        filter={{ server: server.id }}
        limit={50}
        details={({ request_id: request }) =>
          request &&
          actions?.some((a) => a.request_id === request) && <Steps server={server} request={request} />
        }
      />
    </Section>
  );
}

function duration({ start_time: start, finish_time: end }: Step) {
  return end ? `${((parseTime(end).getTime() - parseTime(start).getTime()) / 1000).toFixed(1)} s` : <Dash />;
}

function Steps({ server, request }: { server: Server; request: string }) {
  return (
    <Loaded query={useSteps(server, request)}>
      {({ instanceAction: { events } }) => (
        <Table
          label="Steps"
          rows={events.map((step, i) => ({ ...step, id: String(i) }))}
          empty="The action has no steps."
          columns={[
            { title: "Step", cell: (step) => words(step.event) },
            events.some((step) => step.host) && {
              title: "Host",
              optional: true,
              cell: (step) => step.host,
            },
            { title: "Duration", numeric: true, optional: true, cell: duration },
            {
              title: "Result",
              cell: ({ result, details }) => (
                <>
                  <Badge tone={result === "Success" ? "good" : result ? "bad" : "busy"}>
                    {result ?? "running"}
                  </Badge>{" "}
                  {printable(details ?? "")}
                </>
              ),
            },
          ]}
        />
      )}
    </Loaded>
  );
}

/** Reports that the latest action failed. A failed migration, for example, leaves the status as it was. */
export function LastFailure({ server }: { server: Server }) {
  const latest = useGet<{ instanceActions: ServerAction[] }>(`${actionsPath(server)}?limit=1`, {
    every: poll.fast,
  }).data?.instanceActions[0];
  const failed = latest?.message ? latest : undefined;
  const steps = useSteps(server, failed?.request_id).data?.instanceAction.events;
  if (!failed) return null;
  return (
    <Notice tone="warn" action={<Link to={`/servers/${server.id}/history`}>Details</Link>}>
      The last action, {words(failed.action)}, failed <Time value={failed.start_time} />.{" "}
      <Message text={printable(steps?.find((step) => step.details)?.details ?? "")} />
    </Notice>
  );
}
