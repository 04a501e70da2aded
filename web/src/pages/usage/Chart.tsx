import { useEffect, useRef, useState } from "react";
import type uPlot from "uplot";
import "uplot/dist/uPlot.min.css";

export type Samples = (number | null)[];

/** How the values of a graph are scaled and written. */
export interface Unit {
  format: (n: number) => string;
  /** The vertical axis reaches at least this value, so that noise stays flat. */
  leastTop: number;
  /** The distances that the axis may put between its labels. */
  steps: number[];
}

interface ChartProps {
  label: string;
  times: number[];
  lines: Samples[];
  /** The length of the time axis in seconds. */
  span: number;
  unit: Unit;
  /** Reports the index of the sample under the pointer. */
  onCursor: (index: number | null) => void;
}

/** Resolves a CSS variable, because a canvas understands neither var() nor light-dark(). */
function colorOf(element: HTMLElement, variable: string): string {
  element.style.color = `var(${variable})`;
  return getComputedStyle(element).color;
}

/** Returns the samples between two gaps, which no line would show. */
function isolated(plot: uPlot, line: number): number[] {
  const samples = plot.data[line] as Samples;
  return samples.flatMap((value, i) =>
    value !== null && samples[i - 1] == null && samples[i + 1] == null ? [i] : [],
  );
}

function timeLabel(seconds: number, step: number): string {
  const format: Intl.DateTimeFormatOptions =
    step >= 86400
      ? { month: "short", day: "numeric" }
      : { hour: "2-digit", minute: "2-digit", hourCycle: "h23" };
  return new Date(seconds * 1000).toLocaleString([], format);
}

function options(box: HTMLElement, lines: number, span: number, unit: Unit): uPlot.Options {
  const color = (variable: string) => () => colorOf(box, variable);
  const axis = { stroke: color("--muted"), font: "11px system-ui, sans-serif", ticks: { show: false } };
  return {
    width: box.clientWidth,
    height: box.clientHeight,
    padding: [8, 20, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false }, points: { show: false } },
    scales: {
      x: { range: (_, __, last) => [last - span, last] },
      y: { range: (_, __, most) => [0, most > unit.leastTop ? most * 1.05 : unit.leastTop] },
    },
    axes: [
      {
        ...axis,
        size: 28,
        gap: 9,
        space: 56,
        incrs:
          span > 86400
            ? [1, 2, 4, 7, 14, 30, 60, 90, 180].map((days) => days * 86400)
            : [300, 600, 900, 1800, 3600, 10800, 21600, 43200],
        grid: { show: false },
        values: (_, ticks, __, ___, step) => ticks.map((t) => timeLabel(t, step)),
      },
      {
        ...axis,
        size: 68,
        space: 26,
        incrs: unit.steps,
        grid: { stroke: color("--border"), width: 1 },
        values: (_, ticks) => ticks.map(unit.format),
      },
    ],
    series: [
      {},
      ...["--accent", "--good"].slice(0, lines).map((variable) => ({
        stroke: color(variable),
        width: 1.5,
        fill: lines === 1 ? color("--accent-soft") : undefined,
        points: { show: false, filter: isolated, size: 4, fill: color(variable) },
      })),
    ],
  };
}

/** Draws one or two lines over time. A null sample is a gap. */
export function Chart({ label, times, lines, span, unit, onCursor }: ChartProps) {
  const box = useRef<HTMLDivElement>(null);
  const [Plot, setPlot] = useState<typeof uPlot>();
  const [failed, setFailed] = useState(false);
  const [plot, setInstance] = useState<uPlot>();
  const lineCount = lines.length;

  useEffect(() => {
    import("uplot").then(
      (module) => setPlot(() => module.default),
      () => setFailed(true),
    );
  }, []);

  useEffect(() => {
    const element = box.current;
    if (!Plot || !element) return;
    const hooks = { setCursor: [(p: uPlot) => onCursor(p.cursor.idx ?? null)] };
    const made = new Plot({ ...options(element, lineCount, span, unit), hooks }, undefined, element);
    setInstance(made);
    const redraw = () => made.redraw();
    const size = new ResizeObserver(() =>
      made.setSize({ width: element.clientWidth, height: element.clientHeight }),
    );
    const theme = new MutationObserver(redraw);
    const system = matchMedia("(prefers-color-scheme: dark)");
    size.observe(element);
    theme.observe(document.documentElement, { attributeFilter: ["data-theme"] });
    system.addEventListener("change", redraw);
    return () => {
      size.disconnect();
      theme.disconnect();
      system.removeEventListener("change", redraw);
      made.destroy();
    };
  }, [Plot, lineCount, span, unit, onCursor]);

  useEffect(() => plot?.setData([times, ...lines]), [plot, times, lines]);

  if (failed) return <p className="muted">The graph could not be loaded. Reload the page to try again.</p>;
  return <div ref={box} className="usage-chart" role="img" aria-label={label} />;
}
