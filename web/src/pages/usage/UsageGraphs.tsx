import { useMemo, useState, type ReactNode } from "react";
import { withQuery } from "../../api/client";
import { poll, useGet } from "../../api/query";
import type { Reply, Schemas } from "../../api/schemas";
import { Button, Loaded, Section } from "../../components";
import { bytes, microseconds, MiB, percent } from "../../format";
import { Chart, type Samples, type Unit } from "./Chart";
import "./usage.css";

type Usage = Pick<Schemas["Usage"], "times" | "series">;

interface Graph {
  title: string;
  unit: Unit;
  /** The key of each series, and its label if the graph has several. */
  lines: { key: string; label?: string }[];
  /** It is shown only if a value is above zero. */
  optional?: boolean;
}

export const ranges = [
  { range: "hour", label: "Hour", span: 3600 },
  { range: "day", label: "Day", span: 86400 },
  { range: "week", label: "Week", span: 7 * 86400 },
  { range: "month", label: "Month", span: 30 * 86400 },
  { range: "year", label: "Year", span: 365 * 86400 },
] as const;

export type Range = (typeof ranges)[number];

const powersOfTwo = Array.from({ length: 56 }, (_, i) => 2 ** i);
const share: Unit = { format: percent, leastTop: 1, steps: [0.25, 0.5] };
const size: Unit = { format: bytes, leastTop: MiB, steps: powersOfTwo };
const rate: Unit = { format: (n) => `${bytes(n)}/s`, leastTop: 4096, steps: powersOfTwo };

const amount: Unit = {
  format: (n) => n.toLocaleString("en", { maximumFractionDigits: 1 }),
  leastTop: 4,
  steps: [1, 10, 100, 1e3, 1e4, 1e5, 1e6].flatMap((n) => [n, 2 * n, 5 * n]),
};

const latency: Unit = { format: microseconds, leastTop: 1000, steps: amount.steps };

export const units = { share, bytes: size, count: amount };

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
  {
    title: "IOPS",
    unit: amount,
    lines: [
      { key: "disk_read_iops", label: "Read" },
      { key: "disk_write_iops", label: "Write" },
    ],
  },
  {
    title: "Latency",
    unit: latency,
    lines: [
      { key: "disk_read_latency", label: "Read" },
      { key: "disk_write_latency", label: "Write" },
    ],
  },
  { title: "Disk space", unit: size, lines: [{ key: "disk_used" }] },
  { title: "Flush time", unit: latency, lines: [{ key: "disk_flush_latency" }], optional: true },
  ...Object.entries({
    cpu_wait: "Waiting for a processor",
    replica_wait: "Waiting for the replica",
    cpu_throttled: "At the processor limit",
    disk_throttled: "At a storage limit",
    network_throttled: "At a bandwidth limit",
    memory_pressure: "Host short of RAM",
    file_system_used: "Fullest file system",
  }).map(([key, title]) => ({ title, unit: share, lines: [{ key }], optional: true })),
];

const hasSamples = (samples: Samples | undefined) => !!samples?.some((value) => value !== null);

/**
 * Shows what a server or a host has used, in a section with its own heading. The path is that of the
 * usage route without a query, such as /cluster/v1/instances/ID/usage. The graph of a series that has a
 * total reaches up to that.
 */
export function UsageGraphs({ path, totals }: { path: string; totals?: Record<string, number | undefined> }) {
  const [chosen, setRange] = useState<Range>(ranges[0]);
  const { range, span } = chosen;
  const query = useGet<Reply<"getNodesByNodeUsage">>(withQuery(path, { range }), {
    every: range === "hour" ? poll.normal : poll.slow,
  });
  return (
    <Section title="Usage" actions={<RangeButtons among={ranges} value={chosen} onChange={setRange} />}>
      <Loaded query={query}>
        {({ usage }) =>
          Object.values(usage.series).some(hasSamples) ? (
            <div className="usage-graphs">
              {graphs
                .filter((graph) =>
                  graph.lines.some(({ key }) =>
                    graph.optional ? usage.series[key]?.some(Boolean) : key in usage.series,
                  ),
                )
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

export function RangeButtons(props: {
  among: readonly Range[];
  value: Range;
  onChange: (range: Range) => void;
}) {
  return (
    <div className="segments" role="group" aria-label="Time range">
      {props.among.map((r) => (
        <Button
          key={r.range}
          small
          variant="quiet"
          aria-pressed={r === props.value}
          onClick={() => props.onChange(r)}
        >
          {r.label}
        </Button>
      ))}
    </div>
  );
}

interface UsageGraphProps {
  graph: Graph;
  usage: Usage;
  span: number;
  total?: number;
  /** Scales the graph to its values, and not to the total. */
  fitted?: boolean;
  /** Is shown in place of the latest step's average. */
  present?: number | null;
  children?: ReactNode;
}

export function UsageGraph({ graph, usage, span, total, fitted, present, children }: UsageGraphProps) {
  const top = fitted ? undefined : total;
  const unit = useMemo(() => {
    if (!top) return graph.unit;
    const parts = [top / 4, top / 2, top].filter((step) => graph.unit !== amount || Number.isInteger(step));
    return { ...graph.unit, leastTop: top, steps: [...parts, ...graph.unit.steps.filter((s) => s > top)] };
  }, [graph.unit, top]);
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
              ...(span > 7 * 86400 ? { month: "short", day: "numeric" } : { weekday: "short" }),
              ...(span > 30 * 86400
                ? { year: "numeric", timeZone: "UTC" }
                : { hour: "2-digit", minute: "2-digit", hourCycle: "h23" }),
            })}
          </span>
        )}
        {graph.lines.map(({ key, label }, i) => {
          const value = cursor === null && present != null ? present : lines[i]?.[index];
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
      {children}
    </figure>
  );
}
