// Logging in and changing the project, with Keystone's token API.

import { ApiError, identity, readJson, send } from "../api/http";
import {
  accessOf,
  currentSession,
  lastLogout,
  reportExpired,
  setSession,
  type Named,
  type TokenBody,
} from "./session";

const lastProjectKey = "kilonova.project";

async function issueToken(auth: unknown): Promise<{ token: string; body: TokenBody }> {
  const response = await send("POST", `${identity}/auth/tokens?nocatalog&explain_outage&session&enter`, {
    body: { auth },
  });
  return {
    token: response.headers.get("X-Subject-Token") ?? "",
    body: (await readJson<{ token: TokenBody }>(response)).token,
  };
}

async function enterProject(unscopedToken: string, id: string, provider?: string): Promise<void> {
  const afterLogout = lastLogout();
  const { token, body } = await issueToken({
    identity: { methods: ["token"], token: { id: unscopedToken } },
    scope: { project: { id } },
  });
  localStorage.setItem(lastProjectKey, id);
  setSession({ unscopedToken, token, ...accessOf(body), provider, afterLogout });
}

/** Completes a login from an unscoped token. It prefers the project that the user worked in last. */
export async function loginWithToken(unscopedToken: string, provider?: string): Promise<void> {
  const list = async (query: string) => {
    const headers = { "X-Auth-Token": unscopedToken };
    const response = await send("GET", `${identity}/auth/projects${query}`, { headers });
    return (await readJson<{ projects: Named[] }>(response)).projects;
  };
  const [own, enterable] = await Promise.all([list(""), list("?enter")]);
  const wanted = currentSession()?.project.id ?? localStorage.getItem(lastProjectKey);
  const project = enterable.find((p) => p.id === wanted) ?? own[0] ?? enterable[0];
  if (!project) throw new Error("You have no role in any project. Ask an administrator for one.");
  await enterProject(unscopedToken, project.id, provider);
}

/** The password is right, and the user also has a second factor. */
export class PasscodeRequired extends Error {}

/** Whoever has logged in before is known by the ID, because the name may have changed since. */
export type Account = { id: string } | { name: string; domain: { name: string } };

export async function loginWithPassword(user: Account, password: string, passcode?: string): Promise<void> {
  const methods = {
    password: { user: { ...user, password } },
    ...(passcode && { totp: { user: { ...user, passcode } } }),
  };
  const { token } = await issueToken({
    identity: { methods: Object.keys(methods), ...methods },
    scope: "unscoped",
  }).catch((error: unknown) => {
    if (!(error instanceof ApiError) || error.status !== 401) throw error;
    if (passcode) throw new Error("The passcode or the password is wrong. Each passcode works only once.");
    if (error.headers?.has("Openstack-Auth-Receipt")) throw new PasscodeRequired();
    throw new Error("The user name or the password is wrong.");
  });
  await loginWithToken(token);
}

export async function switchProject(id: string): Promise<void> {
  const session = currentSession();
  if (!session) return;
  try {
    await enterProject(session.unscopedToken, id, session.provider);
  } catch (error) {
    if (error instanceof ApiError && error.status === 401) reportExpired(session.token);
    throw error;
  }
}
