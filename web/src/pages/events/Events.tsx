import { useEffect, useRef, useState } from "react";
import { useSearchParams } from "react-router";
import { identity } from "../../api/client";
import { poll, useList } from "../../api/query";
import { useSession, type Named } from "../../auth/session";
import {
  Badge,
  Button,
  Message,
  Notice,
  Page,
  perform,
  SelectField,
  TextField,
  type Option,
} from "../../components";
import { nameOf, printable } from "../../format";
import { exportEvents } from "./csv";
import { EventList, parametersOf, type EventFilter } from "./EventList";
import { useEventStream } from "./stream";

const keys = [
  "server",
  "object",
  "project",
  "user",
  "action",
  "result",
  "before",
  "q",
  "from",
  "to",
] as const;

const actions: Option[] = [
  { value: "server.", label: "Servers" },
  { value: "volume", label: "Volumes" },
  { value: "image.", label: "Images" },
  { value: "network.", label: "Networks" },
  { value: "router.", label: "Routers" },
  { value: "floating_ip.", label: "Floating IPs" },
  { value: "security_group", label: "Security groups" },
  { value: "load_balancer.", label: "Load balancers" },
];
const adminActions: Option[] = [
  { value: "node.", label: "Hosts" },
  { value: "cluster.", label: "Cluster" },
  { value: "project.", label: "Projects" },
  { value: "user.", label: "Users" },
  { value: "user.login", label: "Logins" },
];
const results: Option[] = [
  { value: "succeeded", label: "Succeeded" },
  { value: "failed", label: "Failed" },
];

const optionsOf = (objects: Named[] = []) => objects.map((o) => ({ value: o.id, label: nameOf(o) }));

const typingPauseMs = 300;

interface FilterInputProps {
  label: string;
  type: string;
  value: string;
  onSettle: (text: string) => void;
}

/** Shows what is being typed, and hands it on after a pause. */
function FilterInput({ value, onSettle, ...field }: FilterInputProps) {
  const [typed, setTyped] = useState<string>();
  const timer = useRef<number>(undefined);
  useEffect(() => () => clearTimeout(timer.current), []);
  if (typed === value) setTyped(undefined);
  return (
    <TextField
      {...field}
      value={typed ?? value}
      onChange={({ target: { value: text } }) => {
        setTyped(text);
        clearTimeout(timer.current);
        timer.current = window.setTimeout(() => onSettle(text), typingPauseMs);
      }}
    />
  );
}

export default function Events() {
  const { isAdmin, user, project } = useSession();
  const [params, setParams] = useSearchParams();
  const filter: EventFilter = Object.fromEntries(keys.map((key) => [key, params.get(key) ?? undefined]));
  const live = useEventStream(!filter.before);
  const projects = useList<Named>(isAdmin && `${identity}/projects`, "projects", { every: poll.slow }).data;
  const users = useList<Named>(isAdmin && `${identity}/users`, "users", { every: poll.slow }).data;
  useEffect(() => void scrollTo(0, 0), [filter.before]);

  const change = (key: keyof EventFilter, value: string, replace = false) => {
    // The address bar has a change that was made a moment ago; params may not have it yet.
    const next = new URLSearchParams(location.search);
    next.delete("before");
    if (value) next.set(key, value);
    else next.delete(key);
    setParams(next, { replace });
  };
  const select = (key: keyof EventFilter, label: string, known: Option[]) => {
    const value = filter[key] ?? "";
    const options = [{ value: "", label: "All" }, ...known];
    if (!options.some((option) => option.value === value)) options.push({ value, label: printable(value) });
    return (
      <SelectField
        label={label}
        value={value}
        options={options}
        onChange={(e) => change(key, e.target.value)}
      />
    );
  };
  const input = (key: keyof EventFilter, label: string, type: string) => (
    <FilterInput
      label={label}
      type={type}
      value={filter[key] ?? ""}
      onSettle={(text) => change(key, text, true)}
    />
  );

  return (
    <Page
      title="Events"
      status={live && <Badge tone="good">live</Badge>}
      actions={<Button onClick={() => perform(() => exportEvents(parametersOf(filter)))}>Export CSV</Button>}
      description={`Who did what in ${isAdmin ? "the cluster" : `the project ${nameOf(project)}`}, and with what result.`}
    >
      <div className="event-filters">
        {input("q", "Text", "search")}
        {input("from", "From", "date")}
        {input("to", "To", "date")}
        {select("action", "Subject", isAdmin ? [...actions, ...adminActions] : actions)}
        {select("result", "Result", results)}
        {select("user", "User", optionsOf(users ?? [user]))}
        {isAdmin && select("project", "In project", optionsOf(projects))}
      </div>
      {filter.server && (
        <Notice
          action={
            <Button small onClick={() => change("server", "")}>
              Show all objects
            </Button>
          }
        >
          This is the history of the server <Message text={printable(filter.server)} />.
        </Notice>
      )}
      {filter.object && (
        <Notice
          action={
            <Button small onClick={() => change("object", "")}>
              Show all objects
            </Button>
          }
        >
          These are the events of the object <code>{printable(filter.object)}</code>.
        </Notice>
      )}
      <EventList filter={filter} limit={50} />
    </Page>
  );
}
