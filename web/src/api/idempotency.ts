// Idempotency keys. A write whose outcome is unknown keeps its key, so that it takes effect once if
// the user submits it again. A key that is kept too long would make the cluster ignore a new request.

import { cluster } from "./http";

/** The cluster remembers a key for 15 minutes. */
const keptMinutes = 5;

const unsettled = new Map<string, { key: string; subject: string; expires: number }>();

/** Returns the path of the object or collection that a write changes: it ends after the first ID. */
function subjectOf(path: string): string {
  return `${path.replace(/\?.*/, "").replace(/(\/[\da-f-]{32,36})\/.*/, "$1")}/`;
}

/** Returns the key for a write, and the function that records its outcome. */
export function beginWrite(method: string, path: string, body: unknown) {
  for (const [id, { expires }] of unsettled) if (expires < Date.now()) unsettled.delete(id);
  const fingerprint = JSON.stringify([method, path, body]);
  const key = unsettled.get(fingerprint)?.key ?? crypto.randomUUID();
  const subject = subjectOf(path);
  const end = (outcome: "done" | "unknown" | "refused") => {
    unsettled.delete(fingerprint);
    if (outcome === "refused") return;
    // This write may have undone an earlier one, as Start undoes Stop, or a deletion a creation.
    for (const [id, other] of unsettled) {
      if (subject.startsWith(other.subject) || other.subject.startsWith(subject)) unsettled.delete(id);
    }
    if (outcome === "unknown") {
      unsettled.set(fingerprint, { key, subject, expires: Date.now() + keptMinutes * 60_000 });
    }
  };
  return { key, end };
}

/** Says whether a write can be repeated. Imports, consoles and parts of the cluster API ignore the key. */
export function retryAdvice(path: string): string {
  return (path.startsWith(cluster) && !path.endsWith("/first-server")) ||
    /\/(import|remote-consoles)$/.test(path)
    ? "Check that before you submit it again."
    : `If you submit it again within ${keptMinutes} minutes, before any other change, it takes effect only once.`;
}
