// Requests on behalf of the user who is logged in.

import { validToken, reportExpired } from "../auth/session";
import { ApiError, readJson, send, withQuery, type RequestOptions } from "./http";
import { beginWrite, retryAdvice } from "./idempotency";

export * from "./http";

/**
 * Sends a request with the user's token. If the login has expired, the request waits until the user
 * has logged in again, and is then repeated. A 401 means that it had no effect.
 */
export async function request(method: string, path: string, options: RequestOptions = {}): Promise<Response> {
  for (let attempt = 1; ; attempt++) {
    const token = await validToken();
    options.signal?.throwIfAborted();
    try {
      return await send(method, path, { ...options, headers: { ...options.headers, "X-Auth-Token": token } });
    } catch (error) {
      if (!(error instanceof ApiError) || error.status !== 401 || attempt > 1) throw error;
      reportExpired(token);
    }
  }
}

/** Has the browser save data as a file. */
export function save(name: string, data: Blob): void {
  const link = document.createElement("a");
  link.download = name;
  link.href = URL.createObjectURL(data);
  link.click();
  URL.revokeObjectURL(link.href);
}

/** Saves a response as the file that it names. */
export async function download(path: string): Promise<void> {
  const response = await request("GET", path);
  save(
    /filename="?([^"]+)/.exec(response.headers.get("Content-Disposition") ?? "")?.[1] ?? "",
    await response.blob(),
  );
}

/** A write that may have taken effect although it failed. The message says what the user can do. */
export class UnknownOutcome extends ApiError {
  constructor(
    readonly failure: ApiError,
    advice: string,
  ) {
    super(failure.status, `${failure.message} The change may have been made. ${advice}`);
  }
}

async function write<T>(method: string, path: string, body: unknown, headers = {}): Promise<T> {
  const attempt = beginWrite(method, path, body);
  try {
    const result = await readJson<T>(
      await request(method, path, { body, headers: { "Idempotency-Key": attempt.key, ...headers } }),
    );
    attempt.end("done");
    return result;
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    if (error.outcomeUnknown) {
      attempt.end("unknown");
      throw new UnknownOutcome(error, retryAdvice(path));
    }
    // An overloaded node has not looked at the request, so an earlier attempt stays unsettled.
    if (error.status !== 429) attempt.end("refused");
    throw error;
  }
}

export const api = {
  get: async <T>(path: string, options?: RequestOptions) => readJson<T>(await request("GET", path, options)),
  post: <T = unknown>(path: string, body?: unknown, headers?: Record<string, string>) =>
    write<T>("POST", path, body, headers),
  put: <T = unknown>(path: string, body?: unknown, headers?: Record<string, string>) =>
    write<T>("PUT", path, body, headers),
  patch: <T = unknown>(path: string, body?: unknown, headers?: Record<string, string>) =>
    write<T>("PATCH", path, body, headers),
  delete: (path: string) => write<unknown>("DELETE", path, undefined),
};

/** Returns the marker of the page after this one, or undefined on the last page. */
export function nextMarker(page: Record<string, unknown>, key: string): string | undefined {
  const links = page[`${key}_links`] as { rel: string; href: string }[] | undefined;
  const keystone = page.links as { next?: string | null } | undefined;
  const next = links?.find((link) => link.rel === "next")?.href ?? page.next ?? keystone?.next;
  return typeof next === "string"
    ? (new URL(next, location.href).searchParams.get("marker") ?? undefined)
    : undefined;
}

/** Reads every page of a list, whose items are under the given key. */
export async function getAll<T>(path: string, key: string, options?: RequestOptions): Promise<T[]> {
  const items: T[] = [];
  let marker: string | undefined;
  do {
    const page = await api.get<Record<string, unknown>>(withQuery(path, { marker }), options);
    if (!Array.isArray(page[key])) throw new Error(`The response has no list of ${key}.`);
    items.push(...(page[key] as T[]));
    marker = nextMarker(page, key);
  } while (marker);
  return items;
}
