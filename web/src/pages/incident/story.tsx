// A host that does not answer, told in a few sentences.

import { useEffect, useRef } from "react";
import { useLocation } from "react-router";
import { cluster } from "../../api/client";
import { refresh, useList } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import { LinkButton, Notice } from "../../components";
import { count, printable } from "../../format";

export type Incident = Schemas["Incident"];

export const useIncidents = () => useList<Incident>(`${cluster}/incidents`, "incidents");

const mostInBanner = 3;

export function headline({ host, state, since }: Incident): string {
  const time = new Date(since);
  const today = time.toDateString() === new Date().toDateString();
  const when = time.toLocaleString([], { dateStyle: today ? undefined : "medium", timeStyle: "short" });
  const subject = host ? printable(host) : "A host of your servers";
  if (state === "suspected") return `${subject} is not answering, since ${when}.`;
  return `${subject} stopped answering ${today ? "at" : "on"} ${when}.`;
}

export function consequences(incident: Incident): string {
  const { state, restarted_count: restarted, pending_count: pending, down_count: down } = incident;
  const left = down - pending;
  const servers = (n: number, one: string, many = one) =>
    n > 0 && `${count(n, "server")} ${n === 1 ? one : many}.`;
  return [
    down + restarted === 0 && "It has no servers.",
    servers(restarted, "restarted on another host", "restarted on other hosts"),
    servers(pending, `will restart elsewhere${state === "dead" ? "" : " unless it comes back"}`),
    state === "suspected" ? servers(left, "may be down") : servers(left, "is still down", "are still down"),
  ]
    .filter(Boolean)
    .join(" ");
}

/** Reads the whole page again when a host fails or returns, so that no part contradicts the banner. */
function useRefreshOnChange(incidents?: Incident[]) {
  const now = incidents?.map(({ host, state }) => `${host} ${state}`).join();
  const before = useRef(now);
  useEffect(() => {
    if (before.current !== undefined && before.current !== now) refresh();
    before.current = now;
  }, [now]);
}

/** Tells the incidents above every page but their own. */
export function IncidentBanner() {
  const { data, isError } = useIncidents();
  const incidents = data ?? [];
  useRefreshOnChange(data);
  const { pathname } = useLocation();
  // If the node itself cannot answer, the shell says that instead.
  if (incidents.length === 0 || isError || pathname === "/incident") return null;
  const anyDown = incidents.some((incident) => incident.down_count > incident.pending_count);
  return (
    <section className="incident-banner" aria-label="Incident" aria-live="polite">
      <Notice
        tone="warn"
        action={
          <LinkButton small to="/incident">
            {anyDown ? "What to do" : "Details"}
          </LinkButton>
        }
      >
        {incidents.slice(0, mostInBanner).map((incident) => (
          <p key={incident.host ?? incident.since}>
            <strong>{headline(incident)}</strong> {consequences(incident)}
          </p>
        ))}
        {incidents.length > mostInBanner && <p>In all, {incidents.length} hosts do not answer.</p>}
      </Notice>
    </section>
  );
}
