// Small pieces that show one value or message.

import { useState, type ReactNode } from "react";
import { parseTime, pasteable, relativeTime } from "../format";
import { Button } from "./Button";
import { plainServerStatus, plainState } from "./states";

export type Tone = "good" | "warn" | "bad" | "busy" | "neutral";

export function Badge({ tone = "neutral", children }: { tone?: Tone; children: ReactNode }) {
  return <span className={`badge ${tone}`}>{children}</span>;
}

const statusTones: [RegExp, Tone][] = [
  [/error|fail|killed|lost|offline/, "bad"],
  [/^(active|available|in-use|online|up|enabled|current|succeeded|completed)$/, "good"],
  [/unknown|degraded|stale|rescue|verify|not ready/, "warn"],
  [/ing$|^pending|build|reboot|resize|queued/, "busy"],
];

export function toneOf(status: string): Tone {
  return statusTones.find(([pattern]) => pattern.test(status.toLowerCase()))?.[1] ?? "neutral";
}

/** Shows an OpenStack status in plain words, and in the colour of its meaning. */
export function Status({ value, server }: { value: string; server?: boolean }) {
  return <Badge tone={toneOf(value)}>{(server ? plainServerStatus : plainState)(value)}</Badge>;
}

export function Notice({
  tone = "neutral",
  action,
  children,
}: {
  tone?: Tone;
  action?: ReactNode;
  children: ReactNode;
}) {
  return (
    <div className={`notice ${tone}`} role={tone === "bad" ? "alert" : undefined}>
      <div>{children}</div>
      {action}
    </div>
  );
}

/** Lists names and values. An empty value is shown as a dash. */
export function Properties({ items }: { items: ([string, ReactNode] | false | undefined)[] }) {
  return (
    <dl className="properties">
      {items
        .filter((item) => !!item)
        .map(([name, value]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{value === 0 || value ? value : <span className="muted">–</span>}</dd>
          </div>
        ))}
    </dl>
  );
}

interface MeterProps {
  label: string;
  used: number;
  /** A negative limit means that there is none. */
  limit: number;
  format?: (n: number) => string;
  /** Replaces "USED of LIMIT". */
  text?: string;
}

export function Meter({ label, used, limit, text, format = (n) => n.toLocaleString("en") }: MeterProps) {
  const share = limit > 0 ? Math.min(1, used / limit) : 0;
  return (
    <div className="meter">
      <span>{label}</span>
      <span className="muted">
        {text ?? (limit < 0 ? `${format(used)}, no limit` : `${format(used)} of ${format(limit)}`)}
      </span>
      <div className={`bar ${share >= 0.95 ? "bad" : share >= 0.8 ? "warn" : ""}`} aria-hidden="true">
        <div style={{ width: `${share * 100}%` }} />
      </div>
    </div>
  );
}

export function Time({ value }: { value: string }) {
  const time = parseTime(value);
  if (Number.isNaN(time.getTime())) return value;
  return (
    <time dateTime={time.toISOString()} title={time.toLocaleString()}>
      {relativeTime(time)}
    </time>
  );
}

/** Shows a command or a key, with a button that copies it. */
export function CopyBlock({ label, text: source }: { label: string; text: string }) {
  const text = pasteable(source);
  const [copied, setCopied] = useState<string>();
  return (
    <div className="copy-block">
      <pre role="group" aria-label={label} tabIndex={0}>
        {text}
      </pre>
      <Button small onClick={() => void navigator.clipboard.writeText(text).then(() => setCopied(text))}>
        {copied === text ? "Copied" : "Copy"}
      </Button>
    </div>
  );
}
