// The servers by host or by project, in the sidebar.

import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { useState, type KeyboardEvent } from "react";
import { Link, useLocation } from "react-router";
import { api, cluster, withQuery } from "../api/client";
import { poll } from "../api/query";
import type { Schemas } from "../api/schemas";
import { useSession } from "../auth/session";
import { Badge, Button, plainServerStatus, plainState, toneOf } from "../components";
import { count, nameOf } from "../format";

type Group = Schemas["TreeGroup"];

const storageKey = "kilonova.tree";

export function ServerTree({ onNavigate }: { onNavigate: () => void }) {
  const { isAdmin } = useSession();
  const [chosen, setChosen] = useState(() => localStorage.getItem(storageKey));
  const by = isAdmin && chosen !== "project" ? "host" : "project";
  const [typed, setTyped] = useState("");
  /** The groups that the user has opened or closed. The API opens all groups of a small tree. */
  const [toggled, setToggled] = useState<Record<string, boolean | undefined>>({});
  const open = Object.keys(toggled).filter((id) => toggled[id]);
  const path = withQuery(`${cluster}/server-tree`, {
    by,
    q: typed.trim(),
    open: open.join(),
    all_projects: isAdmin || undefined,
  });
  const { data, error } = useQuery({
    queryKey: ["get", path],
    queryFn: ({ signal }) => api.get<Schemas["ServerTree"]>(path, { signal }),
    refetchInterval: poll.normal,
    placeholderData: keepPreviousData,
  });
  const choose = (next: string) => {
    localStorage.setItem(storageKey, next);
    setChosen(next);
  };
  return (
    <aside className={error ? "tree stale" : "tree"} aria-label="Inventory">
      {isAdmin && (
        <div className="segments">
          {["host", "project"].map((key) => (
            <Button key={key} small variant="quiet" aria-pressed={by === key} onClick={() => choose(key)}>
              By {key}
            </Button>
          ))}
        </div>
      )}
      <input
        type="search"
        aria-label="Find in the tree"
        placeholder="Find a server"
        maxLength={100}
        value={typed}
        onChange={({ target }) => {
          setTyped(target.value);
          setToggled({});
        }}
      />
      {error && <p className="muted">{data ? "This may be out of date." : "The tree cannot be read."}</p>}
      {data && data.groups.length > 0 && (
        <div role="tree" aria-label="Inventory" onKeyDown={moveFocus}>
          {data.groups.map((group, i) => (
            <Branch
              key={group.id}
              group={group}
              first={i === 0}
              open={toggled[group.id] ?? group.open}
              setOpen={(value) => setToggled({ ...toggled, [group.id]: value })}
              onNavigate={onNavigate}
            />
          ))}
        </div>
      )}
      {data?.total === 0 && !error && <p className="muted">{typed ? "None found." : "Nothing here yet."}</p>}
    </aside>
  );
}

/** The tree is one stop for the Tab key, and the arrows move within it. */
function moveFocus(event: KeyboardEvent<HTMLElement>) {
  const items = [...event.currentTarget.querySelectorAll<HTMLElement>("[role=treeitem]")];
  const at = items.indexOf(event.target as HTMLElement);
  const expanded = items[at]?.ariaExpanded;
  const parent = items.findLastIndex((item, i) => i <= at && item.ariaLevel === "1");
  const moves = { ArrowDown: at + 1, ArrowUp: at - 1, ArrowLeft: parent, Home: 0, End: items.length - 1 };
  if (expanded && event.key === (expanded === "true" ? "ArrowLeft" : "ArrowRight")) items[at]?.click();
  else if (event.key in moves) items[moves[event.key as keyof typeof moves]]?.focus();
  else return;
  event.preventDefault();
}

interface BranchProps {
  group: Group;
  first: boolean;
  open: boolean;
  setOpen: (open: boolean) => void;
  onNavigate: () => void;
}

function Branch({ group, first, open, setOpen, onNavigate }: BranchProps) {
  const { pathname } = useLocation();
  const name = group.name ? nameOf(group) : "On no host";
  const more = group.total - group.servers.length;
  return (
    <>
      <button
        type="button"
        role="treeitem"
        aria-level={1}
        aria-expanded={open}
        tabIndex={first ? 0 : -1}
        onClick={() => setOpen(!open)}
      >
        <span className="tree-name">{name}</span>{" "}
        {(group.down || group.failed > 0) && (
          <small className="tree-trouble">{group.down ? "offline" : `${group.failed} failed`} </small>
        )}
        <small className="muted">{group.total.toLocaleString("en")}</small>
      </button>
      {open &&
        group.servers.map((server) => (
          <Link
            key={server.id}
            to={`/servers/${server.id}`}
            role="treeitem"
            aria-level={2}
            aria-selected={pathname.startsWith(`/servers/${server.id}`)}
            tabIndex={-1}
            title={`${nameOf(server)}: ${server.host_down ? "host down" : plainServerStatus(server.status)}`}
            onClick={onNavigate}
          >
            <span className={`tree-dot ${server.host_down ? "bad" : toneOf(server.status)}`} />
            <span className="tree-name">{nameOf(server)}</span>
            {server.trial && <Badge tone="warn">{server.trial}</Badge>}
            {server.elsewhere && <Badge tone="warn">{plainState(server.elsewhere)}</Badge>}
          </Link>
        ))}
      {open && group.open && more > 0 && (
        <small className="muted tree-more" role="treeitem" aria-level={2} tabIndex={-1}>
          Type a name to reach {count(more, "more server")}.
        </small>
      )}
    </>
  );
}
