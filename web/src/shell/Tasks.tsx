// What the cluster is doing, and how its last tasks ended. All of it is read from the API.

import { ListChecks } from "lucide-react";
import { useQuery } from "@tanstack/react-query";
import { useId, useState } from "react";
import { Link } from "react-router";
import { api, cluster } from "../api/client";
import { pageOf, typeName } from "../api/names";
import { poll } from "../api/query";
import type { Schemas } from "../api/schemas";
import { useSession } from "../auth/session";
import { Badge, Button, Loaded, Message, Time } from "../components";
import { duration, nameOf, printable } from "../format";

type Task = Schemas["Task"];

/** The actions whose names are not words already. */
const verbs: Record<string, string | undefined> = {
  backup: "Back up",
  createBackup: "Save an image of",
  createImage: "Save an image of",
  snapshot: "Take a snapshot of",
  rollbackSnapshot: "Roll back",
  restoreBackup: "Restore",
  replicate: "Copy the disks of",
  "live-migration": "Live migrate",
  "live-resize": "Resize",
  confirmResize: "Confirm the resize of",
  revertResize: "Revert the resize of",
  "insert-medium": "Change the CD of",
  "eject-medium": "Eject the CD of",
  attach_volume: "Attach a volume to",
  detach_volume: "Detach a volume from",
  extend_volume: "Extend a volume of",
  attach_interface: "Attach a port to",
  change_interface: "Change a NIC of",
  detach_interface: "Detach a port from",
  moveDisk: "Move a disk of",
  retype: "Change the type of",
};

const seenKey = "kilonova.tasks-seen";

export function TaskPanel() {
  const id = useId();
  const [open, setOpen] = useState(false);
  // Failures count as new until the panel has shown them. The times are the cluster's, not the browser's.
  const [seen, setSeen] = useState(() => Number(sessionStorage.getItem(seenKey)));
  const query = useQuery({
    queryKey: ["tasks"],
    queryFn: ({ signal }) => api.get<Schemas["Tasks"]>(`${cluster}/tasks`, { signal }),
    refetchInterval: ({ state }) => (open || state.data?.running ? poll.fast : poll.normal),
  });
  const { tasks = [], running = 0 } = query.data ?? {};
  const failures = tasks.filter((t) => t.state === "failed").map((t) => Date.parse(t.finished ?? ""));
  const unseen = open ? 0 : failures.filter((time) => time > seen).length;
  const toggle = (opened: boolean) => {
    const newest = Math.max(seen, ...failures);
    sessionStorage.setItem(seenKey, String(newest));
    setSeen(newest);
    setOpen(opened);
    if (opened) void query.refetch();
  };
  return (
    <span className="top-tool">
      <Button popoverTarget={id}>
        <ListChecks />
        <span className="top-word">Tasks</span>
        {running > 0 && (
          <Badge tone="busy">
            {running}
            <span className="top-word"> running</span>
          </Badge>
        )}
        {unseen > 0 && (
          <Badge tone="bad">
            {unseen}
            <span className="top-word"> failed</span>
          </Badge>
        )}
      </Button>
      <section
        id={id}
        className="tasks"
        popover="auto"
        aria-label="Tasks"
        tabIndex={0}
        onToggle={({ newState }) => toggle(newState === "open")}
        onClick={({ target, currentTarget }) =>
          (target as Element).closest("a") && currentTarget.hidePopover()
        }
      >
        {open && (
          <>
            <div className="section-head">
              <h2>Tasks</h2>
              <Link to="/events">All events</Link>
            </div>
            <Loaded query={query}>{(list) => <TaskList {...list} />}</Loaded>
          </>
        )}
      </section>
    </span>
  );
}

function TaskList({ tasks, running }: Schemas["Tasks"]) {
  if (tasks.length === 0) return <p className="muted">Nothing has run in the last 24 hours.</p>;
  const shown = tasks.filter((task) => task.state === "running").length;
  return (
    <>
      {running > shown && (
        <p className="muted">
          {running} tasks are running. These are the newest {shown}.
        </p>
      )}
      <ul>
        {tasks.map((task) => (
          <TaskItem key={task.id} task={task} />
        ))}
      </ul>
    </>
  );
}

function TaskItem({ task }: { task: Task }) {
  const { isAdmin, project } = useSession();
  const { action, object, state, progress, started, finished, user, message } = task;
  const verb = verbs[action] ?? action.replace(/^./, (first) => first.toUpperCase());
  const name = object.type === "cluster" ? "the cluster's state" : nameOf(object);
  const page = action !== "delete" && pageOf(object, isAdmin);
  const seconds = finished ? (Date.parse(finished) - Date.parse(started)) / 1000 : 0;
  return (
    <li>
      <span>
        {verb} {!["server", "cluster"].includes(object.type) && `${typeName(object.type)} `}
        {page ? <Link to={page}>{name}</Link> : name}
      </span>
      <Badge tone={({ running: "busy", succeeded: "good", failed: "bad" } as const)[state]}>
        {progress ? `${progress} %` : state === "succeeded" ? "done" : state}
      </Badge>
      {state === "running" && <progress aria-label={`${verb} ${name}`} max={100} value={progress} />}
      {message && (
        <small>
          <Message text={printable(message)} />
        </small>
      )}
      <small className="muted">
        <Time value={started} />
        {user && ` by ${nameOf(user)}`}
        {object.project && object.project.id !== project.id && ` in ${nameOf(object.project)}`}
        {seconds >= 1 && `, took ${duration(seconds)}`}
      </small>
    </li>
  );
}
