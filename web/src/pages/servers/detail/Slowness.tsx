// What slows a server down, as "kilonova server why" ranks it.

import { useState } from "react";
import { Link } from "react-router";
import { cluster, withQuery } from "../../../api/client";
import { poll, useGet } from "../../../api/query";
import type { Schemas } from "../../../api/schemas";
import { Loaded, Section, TextField } from "../../../components";
import { nameOf, printable } from "../../../format";
import type { Server } from "../server";

const clock = (time: string) =>
  new Date(time).toLocaleString([], {
    weekday: "short",
    day: "numeric",
    month: "short",
    hour: "2-digit",
    minute: "2-digit",
    hourCycle: "h23",
  });

export function Slowness({ server }: { server: Server }) {
  const [typed, setTyped] = useState("");
  const time = new Date(typed);
  const at = Number.isNaN(time.getTime()) ? undefined : time.toISOString();
  const query = useGet<Schemas["Slowness"]>(withQuery(`${cluster}/instances/${server.id}/slowness`, { at }), {
    every: poll.slow,
  });
  return (
    <Section title="What slows it down" boxed>
      <Loaded query={query}>
        {({ from, to, measured, causes, notes }) => (
          <div>
            {causes.length > 0 && (
              <ol className="server-causes">
                {causes.map((cause) => (
                  <Cause key={cause.code} cause={cause} />
                ))}
              </ol>
            )}
            {measured && causes.length === 0 && <p>Nothing that was measured slowed it down.</p>}
            <p className="muted">
              {at ? `From ${clock(from)} to ${clock(to)}.` : "In the last five minutes."} {notes.join(" ")}
            </p>
          </div>
        )}
      </Loaded>
      <TextField
        label="Look at an earlier hour"
        name="at"
        type="datetime-local"
        value={typed}
        onChange={({ target }) => setTyped(target.value)}
      />
    </Section>
  );
}

function Cause({ cause: { message, cure, neighbors = [] } }: { cause: Schemas["Cause"] }) {
  return (
    <li>
      <strong>{printable(message)}</strong>
      {neighbors.map((n) => (
        <div key={n.id}>
          Neighbour <Link to={`/servers/${n.id}`}>{nameOf(n)}</Link> of project {nameOf(n.project)} used{" "}
          {n.used}.
        </div>
      ))}
      <div>{printable(cure)}</div>
    </li>
  );
}
