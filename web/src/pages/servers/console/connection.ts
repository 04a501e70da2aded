// Keeps a console connected. A token opens one connection, so each attempt asks for a new one.

import { api, ApiError } from "../../../api/client";
import { messageOf } from "../../../format";
import { serverPath } from "../server";
import type { ConsoleKind, Viewer } from "./viewer";

export interface ConnectionState {
  phase: "connecting" | "connected" | "reconnecting" | "failed";
  /** Why the last connection ended, or could not be made. */
  reason?: string;
}

const firstDelayMs = 500;
const longestDelayMs = 10_000;

/** The node chooses this subprotocol if it opens a socket only to close it with a reason. */
const refusalProtocol = "kilonova.refusal";

/** Opens a socket on this page's node. The token travels as a subprotocol, so that no log of URLs has it. */
async function openSocket(serverId: string, kind: ConsoleKind, signal: AbortSignal): Promise<WebSocket> {
  const { remote_console } = await api.post<{ remote_console: { url: string } }>(
    `${serverPath(serverId)}/remote-consoles`,
    { remote_console: { protocol: kind, type: kind === "vnc" ? "novnc" : "serial" } },
  );
  signal.throwIfAborted();
  let url = new URL(remote_console.url);
  // For VNC the API names noVNC's own page, and gives it the socket's path as a parameter.
  if (kind === "vnc") url = new URL(`/${url.searchParams.get("path")}`, url);
  const socket = new WebSocket(`${location.origin.replace("http", "ws")}${url.pathname}`, [
    "binary",
    refusalProtocol,
    `kilonova.token.${url.searchParams.get("token")}`,
  ]);
  socket.binaryType = "arraybuffer";
  return socket;
}

/** Resolves to the reason once the socket has closed. The signal closes it. */
function closed(socket: WebSocket, signal: AbortSignal): Promise<string> {
  const close = () => socket.close();
  signal.addEventListener("abort", close);
  return new Promise((resolve) =>
    socket.addEventListener("close", ({ reason }) => {
      signal.removeEventListener("abort", close);
      resolve(reason || "The console cannot be reached.");
    }),
  );
}

/** Connects the viewer again and again, until the signal ends it or the API refuses for good. */
export async function keepConnected(
  serverId: string,
  kind: ConsoleKind,
  viewer: Viewer,
  signal: AbortSignal,
  report: (state: ConnectionState) => void,
): Promise<void> {
  let delay = firstDelayMs;
  report({ phase: "connecting" });
  while (!signal.aborted) {
    const started = Date.now();
    let reason: string;
    let final = false;
    try {
      const socket = await openSocket(serverId, kind, signal);
      const end = closed(socket, signal);
      socket.addEventListener("open", () => {
        if (socket.protocol !== refusalProtocol) report({ phase: "connected" });
      });
      viewer.attach(socket);
      reason = await end;
    } catch (error) {
      reason = messageOf(error);
      final = error instanceof ApiError && [400, 403, 404].includes(error.status);
    }
    if (signal.aborted) return;
    report({ phase: final ? "failed" : "reconnecting", reason });
    if (final) return;
    if (Date.now() - started > longestDelayMs) delay = firstDelayMs;
    await new Promise((resolve) => setTimeout(resolve, delay));
    delay = Math.min(delay * 2, longestDelayMs);
  }
}
