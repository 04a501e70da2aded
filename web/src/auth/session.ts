// The login of this tab. It lives in sessionStorage, so it ends with the tab.

import { useSyncExternalStore } from "react";
import { revoke } from "./revocation";

export interface Named {
  id: string;
  name: string;
}

export interface Session {
  /** The token from the login. It is kept to change the project. */
  unscopedToken: string;
  /** The token for the current project. */
  token: string;
  user: Named & { domain: Named };
  project: Named;
  roles: string[];
  /** The IDs of the project's servers that the user operates without a role for that. */
  servers?: string[];
  /** When this browser got the token, and how long it lives. */
  issued?: { at: number; lifeMs: number };
  /** The identity provider that the user logged in through, if any. */
  provider?: string;
  /** Whether a node has refused the token. The page stays as it is, under a login dialog. */
  expired?: boolean;
  /** What lastLogout returned when the login began. Any later logout ends the login. */
  afterLogout: string | null;
}

export interface TokenBody {
  user: Session["user"];
  project: Named;
  roles?: Named[];
  granted_servers?: string[];
  issued_at: string;
  expires_at: string;
}

/** Returns what a session takes from a project's token that has just arrived. */
export function accessOf(body: TokenBody) {
  return {
    user: body.user,
    project: body.project,
    roles: (body.roles ?? []).map((role) => role.name),
    servers: body.granted_servers,
    issued: { at: Date.now(), lifeMs: Date.parse(body.expires_at) - Date.parse(body.issued_at) },
  };
}

const storageKey = "kilonova.session";
const logoutKey = "kilonova.logout";
const listeners = new Set<() => void>();

/** Identifies the browser's latest logout. A tab that was unloaded at the time learns of it here. */
export function lastLogout(): string | null {
  return localStorage.getItem(logoutKey);
}

function isLoggedOut(s: Session): boolean {
  return s.afterLogout !== lastLogout();
}

function load(): Session | null {
  try {
    const stored = JSON.parse(sessionStorage.getItem(storageKey) ?? "null") as Session | null;
    if (!stored || !isLoggedOut(stored)) return stored;
  } catch {
    // An unreadable login is dropped too.
  }
  sessionStorage.removeItem(storageKey);
  return null;
}

let session = load();

export function currentSession(): Session | null {
  return session;
}

export function setSession(next: Session | null): void {
  if (next && isLoggedOut(next)) return;
  session = next;
  if (next) sessionStorage.setItem(storageKey, JSON.stringify(next));
  else sessionStorage.removeItem(storageKey);
  for (const listener of [...listeners]) listener();
}

/** Calls the listener after every change, until the returned function is called. */
export function onSessionChange(listener: () => void): () => void {
  listeners.add(listener);
  return () => listeners.delete(listener);
}

/** Marks the login as expired, unless the user has got a newer token meanwhile. */
export function reportExpired(token: string): void {
  if (session?.token === token && !session.expired) setSession({ ...session, expired: true });
}

/**
 * Returns the token, waiting for a new login if it has expired. It fails if the user or the project
 * changes meanwhile, so that a request is never sent for another project than it was made in.
 */
export function validToken(): Promise<string> {
  const scope = session && scopeOf(session);
  return new Promise((resolve, reject) => {
    const check = () => {
      if (!session || scopeOf(session) !== scope) reject(new Error("You are not logged in to this project."));
      else if (!session.expired) resolve(session.token);
      else return;
      stop();
    };
    const stop = onSessionChange(check);
    check();
  });
}

/** Identifies whose data the page shows. */
export function scopeOf(s: Session): string {
  return `${s.user.id}/${s.project.id}`;
}

export function useOptionalSession(): Session | null {
  return useSyncExternalStore(onSessionChange, currentSession);
}

interface Rights {
  isAdmin: boolean;
  canWrite: boolean;
  /** The user sees nothing of the project but single servers. */
  onlyServers: boolean;
  /** Whether the user may switch the power and use the consoles of a server. */
  operates: (server: { id: string }) => boolean;
}

/** Returns the login and what it may do. Only pages behind the login may call it. */
export function useSession(): Session & Rights {
  const s = useOptionalSession();
  if (!s) throw new Error("useSession was called outside the login.");
  const isAdmin = s.roles.includes("admin");
  const canWrite = isAdmin || s.roles.includes("member");
  const onlyServers = !!s.servers && !s.roles.includes("reader");
  const all = canWrite || onlyServers || s.roles.includes("operator");
  return { ...s, isAdmin, canWrite, onlyServers, operates: ({ id }) => all || !!s.servers?.includes(id) };
}

const tabs = new BroadcastChannel(storageKey);

/** Ends the login of every tab. The tabs may have different tokens, so each one revokes its own. */
export function logout(): void {
  localStorage.setItem(logoutKey, crypto.randomUUID());
  tabs.postMessage("logout");
  endSession();
}

function endSession(): void {
  if (session) void revoke(session.unscopedToken);
  setSession(null);
}

// A link that is opened in a new tab gets no sessionStorage, so the tab asks the others for the login.
tabs.onmessage = ({ data }: MessageEvent<"request" | "logout" | Session>) => {
  if (data === "logout") {
    endSession();
  } else if (data === "request") {
    if (session && !session.expired && !isLoggedOut(session)) tabs.postMessage(session);
  } else if (!session) {
    setSession(data);
  }
};
if (!session) tabs.postMessage("request");
