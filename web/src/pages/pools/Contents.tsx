// What fills a pool: a bar by kind, and the largest objects.

import { poll, useGet } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import { Loaded, Notice, Section, Table, Time } from "../../components";
import { bytes, printable } from "../../format";
import { HostLink } from "../hosts/parts";
import "./contents.css";
import { poolRoute, type Pool } from "./pool";

type Contents = Schemas["PoolContents"];

/** The name of an item of each kind, and that of all of them. */
const kinds: Record<string, [string, string]> = {
  disk: ["Disk", "Disks"],
  volume: ["Volume", "Volumes"],
  replica: ["Replica", "Replicas"],
  snapshot: ["Snapshot", "Snapshots"],
  image: ["Image", "Images"],
  set_aside: ["Set-aside copy", "Set-aside copies"],
  node: ["Host’s own files", "Hosts’ own files"],
  foreign: ["Unknown file", "Unknown files"],
};

function Bar({ contents }: { contents: Contents }) {
  const parts = [
    ...Object.entries(kinds).map(([kind, [, label]]) => ({ kind, label, size: contents.by_kind[kind] ?? 0 })),
    { kind: "rest", label: "Unexplained", size: contents.unexplained_bytes },
  ].filter(({ size }) => size > 0);
  return (
    <figure className="pool-contents">
      <div aria-hidden="true">
        {parts.map(({ kind, label, size }) => (
          <span key={kind} data-kind={kind} title={label} style={{ flexGrow: size }} />
        ))}
      </div>
      <ul>
        {parts.map(({ kind, label, size }) => (
          <li key={kind} data-kind={kind}>
            {label} <span className="muted">{bytes(size)}</span>
          </li>
        ))}
      </ul>
    </figure>
  );
}

export function PoolContents({ pool }: { pool: Pool }) {
  const query = useGet<{ contents: Contents }>(`${poolRoute(pool.name)}/contents`, { every: poll.slow });
  const description = query.data?.contents.nominal
    ? "The sizes that guests see. The storage itself knows how much of them is written."
    : "The space that files take. Unexplained is what the file system holds outside the pool.";
  return (
    <Section title="What fills it" description={description}>
      <Loaded query={query}>
        {({ contents }) => (
          <>
            {contents.unmeasured.map(({ node, problem }) => (
              <Notice key={node} tone="warn">
                {printable(node)} is left out: {printable(problem)}
              </Notice>
            ))}
            {contents.used_bytes > 0 && <Bar contents={contents} />}
            <Table
              label="Largest objects"
              rows={contents.largest.map((item, i) => ({ ...item, id: String(i) }))}
              empty="The pool is empty."
              columns={[
                { title: "Name", cell: (item) => printable(item.name) },
                { title: "Kind", cell: (item) => kinds[item.kind]?.[0] },
                { title: "Size", numeric: true, cell: (item) => bytes(item.bytes) },
                { title: "Project", optional: true, cell: (item) => printable(item.project) },
                pool.kind === "dir" && {
                  title: "Host",
                  optional: true,
                  cell: (item) => <HostLink name={item.node} />,
                },
                !contents.nominal && {
                  title: "Last written",
                  optional: true,
                  cell: (item) => item.modified && <Time value={item.modified} />,
                },
              ]}
            />
          </>
        )}
      </Loaded>
    </Section>
  );
}
