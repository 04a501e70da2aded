// Finds objects through the API, and offers the pages and the server actions that match.

import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { useEffect, useId, useState, type KeyboardEvent } from "react";
import { useNavigate } from "react-router";
import { api, cluster, withQuery } from "../api/client";
import { pageOf, typeName, type Found } from "../api/names";
import { useSession } from "../auth/session";
import { Button, Dialog, Notice, useCloseDialog } from "../components";
import { count, messageOf, nameOf } from "../format";
import { useServerActions } from "../pages/servers/actions";
import { serverPath, type Server } from "../pages/servers/server";
import { useDestinations, useManualHeadings, type Item } from "./destinations";

interface Answer {
  text: string;
  results: Found[];
  /** How many objects match. */
  total: number;
  /** The best result, if it is a server and no other is as good. */
  server?: Server;
  owner?: Found["project"];
  /** The words before the server's name in a text such as "reboot web-1". */
  verb?: string;
  /** Whether the text has the server's whole name or address. */
  named?: boolean;
}

/** How many results are shown at first, and on request. The API gives no more. */
const firstResults = 12;
const mostResults = 100;

async function search(text: string, limit: number, signal: AbortSignal): Promise<Answer> {
  const find = (q: string) =>
    api.get<{ results: Found[]; total: number }>(withQuery(`${cluster}/search`, { q, limit }), { signal });
  const [, verb, name] = /^(.+) (\S+)$/.exec(text) ?? [];
  const { results, total } = text ? await find(text) : { results: [], total: 0 };
  const asAction = results.length === 0 && name;
  const [best, next] = asAction ? (await find(name)).results : results;
  // Actions are offered only for a server that no other one could be mistaken for.
  const named = (found: Found) => [found.name, found.address].includes(asAction ? name : text);
  const ambiguous = best && next?.type === "server" && (!named(best) || named(next));
  if (best?.type !== "server" || ambiguous) return { text, results, total };
  const { server } = await api.get<{ server: Server }>(serverPath(best.id), { signal });
  return {
    text,
    results,
    total,
    server,
    owner: best.project,
    verb: asAction ? verb : undefined,
    named: named(best),
  };
}

/** What else people call the actions on a server. */
const synonyms: Record<string, string | undefined> = {
  Start: "power on boot",
  Stop: "shut down shutdown",
  Reboot: "restart",
  "Hard reboot": "reset",
  Archive: "shelve",
  Unarchive: "unshelve",
  "Back up": "backup",
  "Save as image": "template",
};

/** Matches from the start of a word, because "lock" must not find "Unlock". */
const hasWord = (label: string, text = "") =>
  ` ${label} ${synonyms[label] ?? ""}`.toLowerCase().includes(` ${text.toLowerCase()}`);

/** Returns what can be chosen: objects, pages, the actions on the best server, and the manual. */
function useItems(answer: Answer | undefined): Item[] {
  const { isAdmin, operates, project } = useSession();
  const navigate = useNavigate();
  const actionsFor = useServerActions();
  const open =
    (to = "/") =>
    () =>
      void navigate(to);
  const { text, results = [], server, owner, verb, named } = answer ?? {};
  const links = useDestinations(text);
  const manual = useManualHeadings(text);
  const objects = results.map((found) => ({
    key: found.id,
    kind: typeName(found.type),
    label: nameOf(found),
    detail: [found.address, found.project && found.project.id !== project.id && `in ${nameOf(found.project)}`]
      .filter(Boolean)
      .join(" "),
    run: open(pageOf(found, isAdmin)),
  }));
  if (!server) return [...objects, ...links, ...manual];
  const foreign = server.tenant_id !== project.id;
  const actions = [
    ...(operates(server) ? [{ label: "Console", run: open(`/servers/${server.id}/console`) }] : []),
    ...actionsFor(server).filter((action) => !action.disabled),
  ]
    .filter(({ label }) => hasWord(label, verb))
    .map(({ label, run }) => ({
      key: label,
      kind: "action",
      label: `${label}: ${nameOf(server)}`,
      detail: foreign ? `in ${owner ? nameOf(owner) : "another project"}` : undefined,
      guessed: !named || foreign || label.toLowerCase() !== verb?.toLowerCase(),
      run,
    }));
  return [...objects, ...links, ...actions, ...manual];
}

export default function SearchDialog() {
  const close = useCloseDialog();
  const id = useId();
  const [typed, setTyped] = useState("");
  const [position, setPosition] = useState(0);
  const [entered, setEntered] = useState<"before the results" | "on a result">();
  const [limit, setLimit] = useState(firstResults);
  const text = typed.trim();
  const query = useQuery({
    queryKey: ["search", text, limit],
    queryFn: ({ signal }) => search(text, limit, signal),
    placeholderData: keepPreviousData,
    gcTime: 0,
  });
  const items = useItems(query.data);
  const active = Math.min(position, items.length - 1);
  const current = query.data?.text === text;
  const { results: shown = [], total = 0 } = query.data ?? {};
  const select = (index: number) => {
    setPosition(index);
    setEntered(undefined);
  };
  const choose = (item?: Item) => {
    if (!item) return;
    close();
    item.run();
  };
  // Enter applies to the results of all that was typed, so it waits for them.
  useEffect(() => {
    const unseenGuess = entered === "before the results" && items[active]?.guessed;
    if (entered && current && !unseenGuess) choose(items[active]);
  });
  useEffect(() => {
    document.getElementById(`${id}-${active}`)?.scrollIntoView({ block: "nearest" });
  }, [id, active]);
  const onKeyDown = (event: KeyboardEvent) => {
    const step = { ArrowDown: 1, ArrowUp: items.length - 1 }[event.key];
    if (event.key === "Enter" && !event.nativeEvent.isComposing)
      setEntered(current ? "on a result" : "before the results");
    else if (step && items.length > 0) select((active + step) % items.length);
    else return;
    event.preventDefault();
  };
  return (
    <Dialog title="Search" onClose={close} wide>
      <input
        className="search-text"
        role="combobox"
        aria-label="Name, address, ID or action"
        aria-expanded={items.length > 0}
        aria-controls={id}
        aria-activedescendant={items.length > 0 ? `${id}-${active}` : undefined}
        placeholder="A name, an address, an ID, or an action such as “reboot web-1”"
        autoComplete="off"
        spellCheck={false}
        maxLength={255}
        value={typed}
        onKeyDown={onKeyDown}
        onChange={({ target }) => {
          setTyped(target.value);
          select(0);
        }}
      />
      {query.error && <Notice tone="bad">{messageOf(query.error)}</Notice>}
      <ul id={id} className="search-results" role="listbox" aria-label="Results" hidden={items.length === 0}>
        {items.map((item, i) => (
          <li
            key={item.key}
            id={`${id}-${i}`}
            role="option"
            aria-selected={i === active}
            onPointerMove={() => current && select(i)}
            onClick={() => choose(item)}
          >
            <span className="eyebrow">{item.kind}</span> <span>{item.label}</span>{" "}
            <span className="muted">{item.detail}</span>
          </li>
        ))}
      </ul>
      {current && items.length === 0 && <p className="muted">Nothing matches.</p>}
      {total > shown.length && (
        <p className="muted">
          These are the best {shown.length} of {count(total, "result")}.
          {limit === mostResults && " Type more to find the others."}
        </p>
      )}
      <div className="form-buttons">
        {total > shown.length && limit < mostResults && (
          <Button onClick={() => setLimit(mostResults)}>Show more</Button>
        )}
        <Button onClick={close}>Close</Button>
      </div>
    </Dialog>
  );
}
