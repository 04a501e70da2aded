// Sends one request for each of several servers.

import type { ReactNode } from "react";
import type { Named } from "../../auth/session";
import type { FormDialog, FormValues } from "../../components";
import { count, messageOf, nameOf } from "../../format";
import type { Listed } from "./listed";

export interface BulkAction {
  verb: string;
  /** In a menu, if it is not the verb. */
  label?: string;
  send: (server: Listed, values: FormValues) => Promise<unknown>;
  /** Shows what send has returned for each server, or the message of its failure. */
  show?: (results: Map<Listed, unknown>) => void;
  /** What the action does. */
  note?: string;
  fields?: ReactNode;
  /** Replaces FormDialog. */
  dialog?: typeof FormDialog;
  /** The status of the servers that need no request. */
  doneIn?: string;
  adminOnly?: boolean;
}

const parallelRequests = 4;
const mostNamed = 8;

/** Sends the action to the servers while the dialog is open. It returns the message of each failure. */
export async function sendToAll<Server extends Named>(
  send: (server: Server) => Promise<unknown>,
  servers: Server[],
  isOpen: () => boolean,
) {
  const accepted: Server[] = [];
  const failures = new Map<Server, string>();
  const queue = servers.values();
  const work = async () => {
    for (const server of queue) {
      if (!isOpen()) return;
      await send(server).then(
        () => accepted.push(server),
        (error: unknown) => failures.set(server, messageOf(error)),
      );
    }
  };
  await Promise.all(Array.from({ length: parallelRequests }, work));
  return { accepted, failures };
}

export function listNames(servers: Named[]): string {
  const names = servers.slice(0, mostNamed).map(nameOf).join(", ");
  return servers.length > mostNamed ? `${names} and ${servers.length - mostNamed} more` : names;
}

/** Says what was done before the user closed the dialog. */
export function describeCancelled(verb: string, total: number, accepted: Named[], failed: Named[]): string {
  const left = total - accepted.length - failed.length;
  return [
    left > 0 ? `Cancelled for ${left} of ${count(total, "server")}.` : "It was too late to cancel.",
    accepted.length > 0 && `${verb} was already requested for ${listNames(accepted)}.`,
    failed.length > 0 && `The request failed or got no answer for ${listNames(failed)}.`,
  ]
    .filter(Boolean)
    .join(" ");
}
