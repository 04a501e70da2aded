// Nova's record of the actions on a server, and the cluster's events about it.

import { Link } from "react-router";
import { poll, useGet, useList } from "../../../api/query";
import {
  Badge,
  Button,
  InfoDialog,
  Loaded,
  Message,
  Notice,
  openDialog,
  Section,
  Table,
  Time,
} from "../../../components";
import { parseTime, printable } from "../../../format";
import { EventList } from "../../events/EventList";
import { Dash } from "../display";
import { serverPath, words, type Server } from "../server";

interface ServerAction {
  action: string;
  request_id: string;
  start_time: string;
  "kilonova:user_name"?: string;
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
  const query = useList<ServerAction>(`${actionsPath(server)}?kilonova:user_names`, "instanceActions");
  return (
    <>
      <Section
        title="Actions"
        description="What was asked of this server, and the steps that its hosts took."
      >
        <Loaded query={query}>
          {(actions) => (
            <Table
              label="Actions"
              rows={actions.map((action) => ({ ...action, id: action.request_id + action.action }))}
              empty="No action is recorded."
              columns={[
                {
                  title: "Action",
                  cell: (a) => (
                    <>
                      {words(a.action)} {a.message && <Badge tone="bad">failed</Badge>}
                    </>
                  ),
                },
                { title: "By", cell: (a) => printable(a["kilonova:user_name"] ?? "") || <Dash /> },
                { title: "Started", cell: (a) => <Time value={a.start_time} /> },
                {
                  title: "Request",
                  optional: true,
                  cell: (a) => <span className="mono muted">{a.request_id}</span>,
                },
                {
                  title: "Steps",
                  cell: (a) => (
                    <Button small onClick={() => openDialog(<Steps server={server} action={a} />)}>
                      Show
                    </Button>
                  ),
                },
              ]}
            />
          )}
        </Loaded>
      </Section>
      <Section title="Events" description="Who did what, and what the cluster did by itself.">
        <EventList filter={{ object: server.id }} />
      </Section>
    </>
  );
}

function duration({ start_time: start, finish_time: end }: Step) {
  return end ? `${((parseTime(end).getTime() - parseTime(start).getTime()) / 1000).toFixed(1)} s` : <Dash />;
}

function Steps({ server, action }: { server: Server; action: ServerAction }) {
  return (
    <InfoDialog title={`Steps of ${words(action.action)}`} wide>
      <Loaded query={useSteps(server, action.request_id)}>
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
    </InfoDialog>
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
