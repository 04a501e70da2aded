// One HTTP exchange with the node that served the page. Pages use client.ts, which adds the token.

import type { Schemas } from "./schemas";

/** The roots of the public APIs. */
export const identity = "/identity/v3";
export const compute = "/compute/v2.1";
export const image = "/image/v2";
export const network = "/network/v2.0";
export const volume = "/volume/v3";
export const loadBalancer = "/load-balancer/v2/lbaas";
export const keyManager = "/key-manager/v1";
export const cluster = "/cluster/v1";

const microversions: [string, string][] = [
  [compute, "compute 2.90"],
  [volume, "volume 3.60"],
];

const readTimeoutMs = 10_000;
const writeTimeoutMs = 60_000;

export type Remedy = Schemas["Remedy"];

/** A request that failed. The status is 0 if the node did not answer. */
export class ApiError extends Error {
  constructor(
    readonly status: number,
    message: string,
    readonly headers?: Headers,
    /** Neutron's type of the error, such as "NetworkInUse", or else the cluster's cause, such as "pool_space". */
    readonly reason?: string,
    /** The action that helps, if the user may take it. */
    readonly remedy?: Remedy,
  ) {
    super(message);
  }

  /** Whether a write may have taken effect although it failed. */
  get outcomeUnknown(): boolean {
    return this.status === 0 || this.status >= 502;
  }
}

/** Returns the remedy of a refusal, or of the refusal that caused an error. */
export function remedyOf(error: unknown): Remedy | undefined {
  if (error instanceof ApiError) return error.remedy;
  return error instanceof Error ? remedyOf(error.cause) : undefined;
}

export interface RequestOptions {
  body?: unknown;
  headers?: Record<string, string>;
  signal?: AbortSignal;
  /** Leaves out the timeout, for a response that stays open. */
  stream?: boolean;
}

/** Finds the message in an error body. Each OpenStack service nests it differently. */
export function errorMessage(status: number, body: string): string {
  try {
    const top = JSON.parse(body) as Record<string, unknown>;
    for (const level of [top, ...Object.values(top)]) {
      const { message, faultstring } = (level ?? {}) as Record<string, unknown>;
      const text = message ?? faultstring;
      if (typeof text === "string" && text) return text.replaceAll("<br />", " ").trim();
    }
  } catch {
    // The body is not JSON, for example a proxy's error page.
  }
  return `The request failed with status ${status}.`;
}

/** Reads what the cluster adds to a refusal for its own clients: the message in plain words, and the remedy. */
function adviceOf(headers: Headers): { text?: string; remedy?: Remedy } {
  try {
    return JSON.parse(headers.get("X-Kilonova-Advice") ?? "{}") as ReturnType<typeof adviceOf>;
  } catch {
    return {}; // A proxy has cut the header.
  }
}

function neutronType(body: string): string | undefined {
  try {
    return (JSON.parse(body) as { NeutronError?: { type: string } }).NeutronError?.type;
  } catch {
    return undefined;
  }
}

/**
 * Returns a handler for catch that gives refusals a form's own words. A key is an ApiError's reason or
 * status, as in `.catch(reword({ 409: "That name is taken." }))`. Other errors pass unchanged.
 */
export function reword(words: Record<string, string | undefined>): (error: unknown) => never {
  return (error) => {
    if (!(error instanceof ApiError)) throw error;
    const text = words[error.reason ?? ""] ?? words[error.status];
    throw text ? new ApiError(error.status, text, error.headers, error.reason, error.remedy) : error;
  };
}

function unreachable(): ApiError {
  return new ApiError(0, `The node at ${location.host} is unreachable.`);
}

/** Sends a request, and throws an ApiError unless it succeeds. */
export async function send(method: string, path: string, options: RequestOptions = {}): Promise<Response> {
  const headers: Record<string, string> = { Accept: "application/json" };
  const version = microversions.find(([root]) => path.startsWith(root));
  if (version) headers["OpenStack-API-Version"] = version[1];
  const body = options.body instanceof Blob ? options.body : JSON.stringify(options.body);
  if (typeof body === "string") headers["Content-Type"] = "application/json";

  const signals = options.signal ? [options.signal] : [];
  if (!options.stream) signals.push(AbortSignal.timeout(method === "GET" ? readTimeoutMs : writeTimeoutMs));

  let response: Response;
  try {
    response = await fetch(path, {
      method,
      headers: { ...headers, ...options.headers },
      body,
      signal: AbortSignal.any(signals),
      cache: "no-store",
    });
  } catch (error) {
    throw options.signal?.aborted ? error : unreachable();
  }
  if (!response.ok) {
    const text = await response.text().catch(() => "");
    const reason = neutronType(text) ?? response.headers.get("X-Kilonova-Cause") ?? undefined;
    const advice = adviceOf(response.headers);
    const message = advice.text ?? errorMessage(response.status, text);
    throw new ApiError(response.status, message, response.headers, reason, advice.remedy);
  }
  return response;
}

/** Reads a JSON body. An empty body gives undefined. */
export async function readJson<T>(response: Response): Promise<T> {
  const text = await response.text().catch(() => Promise.reject(unreachable()));
  return (text ? JSON.parse(text) : undefined) as T;
}

type Param = string | number | boolean | null | undefined;

/** Appends the parameters that have a value to a path. */
export function withQuery(path: string, params: Record<string, Param>): string {
  const query = new URLSearchParams();
  for (const [key, value] of Object.entries(params)) {
    if (value !== undefined && value !== null && value !== "") query.set(key, String(value));
  }
  return query.size ? `${path}${path.includes("?") ? "&" : "?"}${query}` : path;
}
