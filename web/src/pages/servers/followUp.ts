// Steps that the browser takes after a request, once the cluster has carried it out.

import { ApiError } from "../../api/client";
import { poll, refresh } from "../../api/query";
import { toast } from "../../components";
import { messageOf } from "../../format";

/** Reads something until it passes the test, and returns it. It waits out a node that does not answer. */
export async function readUntil<T>(read: () => Promise<T>, test: (value: T) => boolean): Promise<T> {
  for (let delay = 200; ; delay = Math.min(2 * delay, poll.fast)) {
    try {
      const value = await read();
      if (test(value)) return value;
    } catch (error) {
      if (!(error instanceof ApiError && error.outcomeUnknown)) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, delay));
  }
}

const running = new Map<AbortController, string>();

/** Returns what this tab has yet to do. It needs the present login and project for that. */
export function unfinishedSteps(): string[] {
  return [...running.values()];
}

/**
 * Runs steps while the user does other things. Until they end, the browser asks before it closes the tab.
 * The purpose completes the sentence "Could not …".
 */
export function followUp(purpose: string, steps: () => Promise<unknown>): void {
  const finished = new AbortController();
  running.set(finished, purpose);
  addEventListener("beforeunload", (event) => event.preventDefault(), { signal: finished.signal });
  steps()
    .catch((error: unknown) => toast(`Could not ${purpose}. ${messageOf(error)}`, "bad"))
    .finally(() => {
      finished.abort();
      running.delete(finished);
      refresh();
    });
}
