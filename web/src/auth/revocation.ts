// Revoking the token of a login that has ended.

import { ApiError, identity, send } from "../api/http";
import { createStore } from "../components/store";

const timeoutMs = 10_000;

/** The token that could not be revoked. It is kept only in memory, for another attempt. */
export const unrevoked = createStore<string | null>(null);

/** Revokes an unscoped token, and with it the project tokens that were made from it. */
export async function revoke(token: string): Promise<void> {
  const headers = { "X-Auth-Token": token, "X-Subject-Token": token };
  try {
    const signal = AbortSignal.timeout(timeoutMs);
    // The consoles of a login outlive its token, so an expired one is revoked too.
    await send("DELETE", `${identity}/auth/tokens?allow_expired=true`, { headers, signal });
  } catch (error) {
    const alreadyInvalid = error instanceof ApiError && [401, 404].includes(error.status);
    if (!alreadyInvalid) return unrevoked.set(token);
  }
  if (unrevoked.get() === token) unrevoked.set(null);
}
