import { useEffect } from "react";
import { useSearchParams } from "react-router";
import { identity } from "../../api/client";
import { poll, useList } from "../../api/query";
import { useSession, type Named } from "../../auth/session";
import { Badge, Button, Notice, Page, SelectField, type Option } from "../../components";
import { nameOf, printable } from "../../format";
import { EventList, type EventFilter } from "./EventList";
import { useEventStream } from "./stream";

const keys = ["object", "project", "user", "action", "result", "before"] as const;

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
];
const results: Option[] = [
  { value: "succeeded", label: "Succeeded" },
  { value: "failed", label: "Failed" },
];

const optionsOf = (objects: Named[] = []) => objects.map((o) => ({ value: o.id, label: nameOf(o) }));

export default function Events() {
  const { isAdmin, user, project } = useSession();
  const [params, setParams] = useSearchParams();
  const filter: EventFilter = Object.fromEntries(keys.map((key) => [key, params.get(key) ?? undefined]));
  const live = useEventStream(!filter.before);
  const projects = useList<Named>(isAdmin && `${identity}/projects`, "projects", { every: poll.slow }).data;
  const users = useList<Named>(isAdmin && `${identity}/users`, "users", { every: poll.slow }).data;
  useEffect(() => void scrollTo(0, 0), [filter.before]);

  const change = (key: keyof EventFilter, value: string) => {
    // The address bar has a change that was made a moment ago; params may not have it yet.
    const next = new URLSearchParams(location.search);
    next.delete("before");
    if (value) next.set(key, value);
    else next.delete(key);
    setParams(next);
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

  return (
    <Page
      title="Events"
      status={live && <Badge tone="good">live</Badge>}
      description={`Who did what in ${isAdmin ? "the cluster" : `the project ${nameOf(project)}`}, and with what result.`}
    >
      <div className="event-filters">
        {select("action", "Subject", isAdmin ? [...actions, ...adminActions] : actions)}
        {select("result", "Result", results)}
        {select("user", "User", optionsOf(users ?? [user]))}
        {isAdmin && select("project", "In project", optionsOf(projects))}
      </div>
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
