import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { Link } from "react-router";
import { api, cluster, withQuery } from "../../api/client";
import { pageOf } from "../../api/names";
import { poll } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import { useSession } from "../../auth/session";
import {
  Button,
  InfoDialog,
  LinkButton,
  Loaded,
  Message,
  openDialog,
  Properties,
  Table,
  Time,
} from "../../components";
import { count, nameOf, parseTime, printable } from "../../format";
import { liveKey, useEventStream } from "./stream";
import "./events.css";

type ClusterEvent = Schemas["Event"];

/** The filters in the URL of the Events page. "from" and "to" are local dates, and the others the API's. */
export type EventFilter = Partial<
  Record<
    "server" | "object" | "project" | "user" | "action" | "result" | "before" | "q" | "from" | "to",
    string
  >
>;

/** Returns a time of a date as the API takes it. Years that are still being typed count as no date. */
function instant(date: string | undefined, time: string): string | undefined {
  const at = new Date(`${date ?? ""}T${time}`);
  return at.getFullYear() > 1970 && at.getFullYear() < 2200 ? at.toISOString() : undefined;
}

export function parametersOf({ from, to, ...filter }: EventFilter) {
  return { ...filter, since: instant(from, "00:00:00"), until: instant(to, "23:59:59.999") };
}

type Change = NonNullable<ClusterEvent["changes"]>[number];

function Changes({ changes }: { changes: Change[] }) {
  return (
    <div className="event-changes">
      <Table
        label="Changes"
        empty="Nothing changed."
        rows={changes.map((change, i) => ({ id: String(i), ...change }))}
        columns={[
          { title: "Field", cell: (change) => <code>{printable(change.field)}</code> },
          { title: "Old value", cell: (change) => <code>{printable(change.old ?? "")}</code> },
          { title: "New value", cell: (change) => <code>{printable(change.new ?? "")}</code> },
        ]}
      />
    </div>
  );
}

/** Splits an event's sentence at the name of its object, or at what it has of a nameless object's ID. */
function aroundName({ sentence, object }: ClusterEvent): [string, string, string] | undefined {
  if (!object) return undefined;
  for (const name of object.name.trim()
    ? [object.name, nameOf(object)]
    : [object.id, object.id.slice(0, 8)]) {
    const at = sentence.endsWith(` ${name}.`)
      ? sentence.length - name.length - 1
      : sentence.indexOf(` ${name} `) + 1;
    if (name && at > 0)
      return [printable(sentence.slice(0, at)), printable(name), printable(sentence.slice(at + name.length))];
  }
  return undefined;
}

function Sentence({ event }: { event: ClusterEvent }) {
  const { isAdmin } = useSession();
  const { object, action, result } = event;
  const parts = aroundName(event);
  if (!object || !parts) return printable(event.sentence);
  const [before, written, after] = parts;
  const name = object.name.trim() ? nameOf(object) : written;
  const label = object.name ? name : <span className="mono">{name}</span>;
  const gone = result === "succeeded" && /^\w+\.(deleted?|removed?)$/.test(action);
  const page = !gone && object.type !== "user" && pageOf(object, isAdmin);
  return (
    <>
      {before}
      {page ? <Link to={page}>{label}</Link> : object.type === "disk_move" ? <Message text={name} /> : label}
      {after}
    </>
  );
}

function EventDialog({ event, children }: { event: ClusterEvent; children?: ReactNode }) {
  const { object, user, project } = event;
  return (
    <InfoDialog title="Event" wide>
      <p>
        <Sentence event={event} />
      </p>
      {event.changes && <Changes changes={event.changes} />}
      <Properties
        items={[
          ["Time", parseTime(event.time).toLocaleString()],
          ["Action", <code>{printable(event.action)}</code>],
          ["Result", event.result],
          !!event.cause && ["Cause", printable(event.cause)],
          ["Message", event.message && printable(event.message)],
          ["Object", object && printable(`${(object.type ?? "").replaceAll("_", " ")} ${object.name}`)],
          ["Object ID", object?.id && <code>{printable(object.id)}</code>],
          ["User", user && nameOf(user)],
          ["Project", project && nameOf(project)],
          !!event.node && ["Host", event.node],
          !!event.source && ["Client address", event.source],
          ["Request ID", event.request_id && <code>{event.request_id}</code>],
          event.id > 0 && ["Event ID", event.id],
        ]}
      />
      {children}
    </InfoDialog>
  );
}

interface Row {
  id: string;
  event: ClusterEvent;
  /** How many earlier logins the row stands for. */
  folded?: number;
}

function Summary({ event, folded, withMessage }: Row & { withMessage: boolean }) {
  return (
    <div className={event.result === "failed" ? "event-summary failed" : "event-summary"}>
      <Sentence event={event} />{" "}
      {event.cause && <span className="muted">Cause: {printable(event.cause)}.</span>}
      {!!folded && (
        <Link className="muted" to={withQuery("/events", { action: event.action, user: event.user?.id })}>
          {count(folded, "earlier login")}
        </Link>
      )}
      {withMessage && event.details && (
        <div className="event-message">
          <Message text={printable(event.details)} />
        </div>
      )}
    </div>
  );
}

/** The earlier requests of a server's history have no ID. */
const keyOf = ({ id, time, action }: ClusterEvent) => String(id || time + action);

/** Shows only the newest successful login of each user, and counts the others. Commands log in very often. */
function foldLogins(events: ClusterEvent[]): Row[] {
  const logins = new Map<string, Required<Row>>();
  return events.flatMap((event) => {
    const row: Required<Row> = { id: keyOf(event), event, folded: 0 };
    const user =
      event.action === "user.login" && event.result === "succeeded" && (event.user ?? event.object)?.id;
    const newest = user && logins.get(user);
    if (newest) newest.folded++;
    else if (user) logins.set(user, row);
    return newest ? [] : [row];
  });
}

interface EventListProps {
  filter?: EventFilter;
  limit?: number;
  /** Leaves out the messages, the less important columns and the link to older events. */
  compact?: boolean;
  /** Adds to the dialog of an event. */
  details?: (event: ClusterEvent) => ReactNode;
}

/** Lists the newest events that match the filter, and adds new ones as they happen. */
export function EventList({ filter = {}, limit = 20, compact = false, details }: EventListProps) {
  const { isAdmin } = useSession();
  const newest = !filter.before;
  const live = useEventStream(newest);
  // A compact list has no older pages, so it reads ahead to make up for what is folded.
  const read = compact ? limit * 5 : limit;
  const rowsOf = (events: ClusterEvent[]): Row[] =>
    filter.action || filter.q ? events.map((event) => ({ id: keyOf(event), event })) : foldLogins(events);
  // The additional event shows whether there is an older page.
  const path = withQuery(`${cluster}/events`, { ...parametersOf(filter), limit: read + 1 });
  const query = useQuery({
    queryKey: [newest ? liveKey : "events", path],
    queryFn: ({ signal }) => api.get<Schemas["Events"]>(path, { signal }),
    refetchInterval: live ? poll.slow : poll.normal,
  });
  return (
    <Loaded query={query}>
      {({ events, earlier = [] }) => (
        <div className="stack event-list">
          <Table
            label="Events"
            rows={[...rowsOf(events.slice(0, read)).slice(0, limit), ...rowsOf(earlier)]}
            empty={Object.values(filter).some(Boolean) ? "No events match." : "There are no events yet."}
            columns={[
              { title: "Time", cell: ({ event }) => <Time value={event.time} /> },
              {
                title: "What happened",
                cell: (row) => <Summary {...row} withMessage={!compact} />,
              },
              isAdmin &&
                !compact &&
                !filter.object &&
                !filter.server && {
                  title: "Project",
                  optional: true,
                  cell: ({ event }) => event.project && nameOf(event.project),
                },
              isAdmin && !compact && { title: "Host", optional: true, cell: ({ event }) => event.node },
              {
                title: "",
                cell: ({ event }) => (
                  <Button
                    small
                    variant="quiet"
                    onClick={() => openDialog(<EventDialog event={event}>{details?.(event)}</EventDialog>)}
                  >
                    Details
                  </Button>
                ),
              },
            ]}
          />
          {!compact && (events.length > limit || !newest) && (
            <div className="row">
              {!newest && (
                <LinkButton small to={withQuery("/events", { ...filter, before: undefined })}>
                  Newest events
                </LinkButton>
              )}
              {events.length > limit && (
                <LinkButton small to={withQuery("/events", { ...filter, before: events[limit - 1]?.id })}>
                  Older events
                </LinkButton>
              )}
            </div>
          )}
        </div>
      )}
    </Loaded>
  );
}
