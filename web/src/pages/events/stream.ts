// The tab's one event stream. It is open while a list of events is shown and the tab is visible.
//
// The lists read their own page again when an event arrives, so the API alone applies the filters.

import { useEffect } from "react";
import { ApiError, cluster, request, withQuery } from "../../api/client";
import { queryClient } from "../../api/query";
import { createStore } from "../../components/store";

const retryMs = 3000;
/** The least time between two reads of a list, however many events arrive. */
const batchMs = 500;

/** The start of the query keys that follow the stream. */
export const liveKey = "live events";

const connected = createStore(false);
let followers = 0;
let running: AbortController | undefined;
let lastId: string | undefined;
let outdated = false;
let reading = false;

const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

async function readListsAgain() {
  outdated = true;
  if (reading) return;
  reading = true;
  while (outdated) {
    // A read that is under way may have begun before the event, so the next round repeats it.
    outdated = queryClient.isFetching({ queryKey: [liveKey] }) > 0;
    await queryClient.invalidateQueries({ queryKey: [liveKey] }, { cancelRefetch: false });
    await sleep(batchMs);
  }
  reading = false;
}

async function read(signal: AbortSignal) {
  const response = await request("GET", withQuery(`${cluster}/events`, { follow: true, after: lastId }), {
    signal,
    stream: true,
    headers: { Accept: "text/event-stream" },
  });
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  if (!reader || signal.aborted) return;
  connected.set(true);
  void readListsAgain();
  let partial = "";
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    const lines = (partial + chunk.value).split("\n");
    partial = lines.pop() ?? "";
    const id = lines.findLast((line) => line.startsWith("id:"));
    if (!id) continue;
    lastId = id.slice("id:".length).trim();
    void readListsAgain();
  }
}

async function follow(signal: AbortSignal) {
  while (!signal.aborted) {
    // The lists report a failure, because they poll while the stream is closed.
    await read(signal).catch((error: unknown) => {
      // The node does not know the position, for example because the cluster was created again.
      if (error instanceof ApiError && error.status === 409) lastId = undefined;
    });
    if (signal.aborted) return;
    connected.set(false);
    await sleep(retryMs);
  }
}

function reconcile() {
  if (followers === 0) lastId = undefined;
  if (followers > 0 && !document.hidden) {
    if (!running) void follow((running = new AbortController()).signal);
  } else {
    running?.abort();
    running = undefined;
    connected.set(false);
  }
}

document.addEventListener("visibilitychange", reconcile);

/** Keeps the stream open while the component is shown, and returns whether it is connected. */
export function useEventStream(wanted: boolean): boolean {
  useEffect(() => {
    if (!wanted) return;
    followers++;
    reconcile();
    return () => {
      followers--;
      reconcile();
    };
  }, [wanted]);
  return connected.useValue() && wanted;
}
