import { useMemo, useState } from "react";
import { withQuery } from "../../api/client";
import { poll, useGet } from "../../api/query";
import type { Reply, Schemas } from "../../api/schemas";
import { Button, Loaded, Section } from "../../components";
import { bytes, MiB, percent } from "../../format";
import { Chart, type Samples, type Unit } from "./Chart";
import "./usage.css";

type Usage = Schemas["Usage"];

interface Graph {
  title: string;
  unit: Unit;
  /** The key of each series, and its label if the graph has several. */
  lines: { key: string; label?: string }[];
}

const ranges = [
  { range: "hour", label: "Hour", span: 3600 },
  { range: "day", label: "Day", span: 86400 },
  { range: "week", label: "Week", span: 7 * 86400 },
] as const;

const powersOfTwo = Array.from({ length: 56 }, (_, i) => 2 ** i);
const share: Unit = { format: percent, leastTop: 1, steps: [0.25, 0.5] };
const size: Unit = { format: bytes, leastTop: MiB, steps: powersOfTwo };
const rate: Unit = { format: (n) => `${bytes(n)}/s`, leastTop: 4096, steps: powersOfTwo };

const graphs: Graph[] = [
  { title: "CPU", unit: share, lines: [{ key: "cpu" }] },
  { title: "Memory", unit: size, lines: [{ key: "memory" }] },
  {
    title: "Disk",
    unit: rate,
    lines: [
      { key: "disk_read", label: "Read" },
      { key: "disk_write", label: "Write" },
    ],
  },
  {
    title: "Network",
    unit: rate,
    lines: [
      { key: "network_in", label: "In" },
      { key: "network_out", label: "Out" },
    ],
  },
  { title: "Disk space", unit: size, lines: [{ key: "disk_used" }] },
];

const hasSamples = (samples: Samples | undefined) => !!samples?.some((value) => value !== null);

/**
 * Shows what a server or a host has used, in a section with its own heading. The path is that of the
 * usage route without a query, such as /cluster/v1/instances/ID/usage. The graph of a series that has a
 * total reaches up to that.
 */
export function UsageGraphs({ path, totals }: { path: string; totals?: Record<string, number | undefined> }) {
  const [{ range, span }, setRange] = useState<(typeof ranges)[number]>(ranges[0]);
  const query = useGet<Reply<"getNodesByNodeUsage">>(withQuery(path, { range }), {
    every: range === "hour" ? poll.normal : poll.slow,
  });
  const buttons = (
    <div className="usage-ranges" role="group" aria-label="Time range">
      {ranges.map((r) => (
        <Button
          key={r.range}
          small
          variant="quiet"
          aria-pressed={r.range === range}
          onClick={() => setRange(r)}
        >
          {r.label}
        </Button>
      ))}
    </div>
  );
  return (
    <Section title="Usage" actions={buttons}>
      <Loaded query={query}>
        {({ usage }) =>
          Object.values(usage.series).some(hasSamples) ? (
            <div className="usage-graphs">
              {graphs
                .filter((graph) => graph.lines.some(({ key }) => key in usage.series))
                .map((graph) => (
                  <UsageGraph
                    key={graph.title}
                    graph={graph}
                    usage={usage}
                    span={span}
                    total={totals?.[graph.lines[0]?.key ?? ""]}
                  />
                ))}
            </div>
          ) : (
            <div className="empty">No usage was recorded in the last {range}.</div>
          )
        }
      </Loaded>
    </Section>
  );
}

function UsageGraph({
  graph,
  usage,
  span,
  total,
}: {
  graph: Graph;
  usage: Usage;
  span: number;
  total?: number;
}) {
  const unit = useMemo(
    () => (total ? { ...graph.unit, leastTop: total, steps: [total / 4, total / 2] } : graph.unit),
    [graph, total],
  );
  const [cursor, setCursor] = useState<number | null>(null);
  const lines = useMemo(
    () => graph.lines.map(({ key }) => usage.series[key] ?? usage.times.map(() => null)),
    [graph, usage],
  );
  const latest = usage.times.findLastIndex((_, i) => lines.some((samples) => samples[i] != null));
  const index = cursor ?? latest;
  const time = usage.times[index];
  // The newest step may not have its sample yet. A value that is older is shown with its time.
  const dated = cursor !== null || latest < usage.times.length - 3;
  return (
    <figure className="panel usage-graph" aria-label={graph.title}>
      <figcaption>
        <h3>{graph.title}</h3>
        {dated && time !== undefined && (
          <span className="muted">
            {new Date(time * 1000).toLocaleString([], {
              weekday: "short",
              hour: "2-digit",
              minute: "2-digit",
              hourCycle: "h23",
            })}
          </span>
        )}
        {graph.lines.map(({ key, label }, i) => {
          const value = lines[i]?.[index];
          return (
            <span key={key} className={label && `usage-line-${i}`}>
              {label && <span className="muted">{label} </span>}
              {value == null ? "no data" : unit.format(value)}
              {!!total && <span className="muted"> of {unit.format(total)}</span>}
            </span>
          );
        })}
      </figcaption>
      <Chart
        label={`${graph.title} over time`}
        times={usage.times}
        lines={lines}
        span={span}
        unit={unit}
        onCursor={setCursor}
      />
    </figure>
  );
}
