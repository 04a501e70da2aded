// Keeps the login alive while a person works in any tab. The pages' own polling does not count.

import { identity, readJson, send } from "../api/http";
import { accessOf, currentSession, setSession, type TokenBody } from "./session";

const longestPauseMs = 60_000;
const activity = new BroadcastChannel("kilonova.activity");
let lastAttempt = 0;

async function renewed(token: string) {
  const response = await send("POST", `${identity}/auth/tokens/renew?nocatalog`, {
    headers: { "X-Auth-Token": token },
  });
  const body = (await readJson<{ token: TokenBody }>(response)).token;
  return { token: response.headers.get("X-Subject-Token") ?? token, body };
}

/** Renews this tab's tokens unless that was done a moment ago, and says whether it does. */
function renew(): boolean {
  const session = currentSession();
  if (!session?.issued || session.expired) return false;
  const { at, lifeMs } = session.issued;
  if (Date.now() - Math.max(at, lastAttempt) < Math.min(longestPauseMs, lifeMs / 4)) return false;
  lastAttempt = Date.now();
  Promise.all([renewed(session.unscopedToken), renewed(session.token)]).then(
    ([unscoped, { token, body }]) => {
      if (currentSession() !== session) return;
      setSession({ ...session, ...accessOf(body), unscopedToken: unscoped.token, token });
    },
    // The tokens keep their expiry. The next request tells the user if they are no longer valid.
    () => undefined,
  );
  return true;
}

export function renewWhileUsed(): void {
  activity.onmessage = renew;
  for (const type of ["pointerdown", "pointermove", "keydown", "wheel"]) {
    // A console stops the events that it sends to the guest, so they are seen on their way down.
    addEventListener(type, () => renew() && activity.postMessage(null), { capture: true, passive: true });
  }
}
