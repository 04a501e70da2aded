// Reads that stay current while their page is visible.

import { QueryClient, skipToken, useQuery, type UseQueryResult } from "@tanstack/react-query";
import { api, ApiError, getAll } from "./client";

export const queryClient = new QueryClient({
  defaultOptions: {
    queries: {
      // A node on the local network can be reachable while the browser believes that it is offline.
      networkMode: "always",
      retry: (failures, error) => failures < 1 && error instanceof ApiError && error.outcomeUnknown,
      retryDelay: 500,
    },
  },
});

/** Polling intervals in milliseconds. Hidden tabs do not poll. */
export const poll = { fast: 1500, normal: 5000, slow: 30_000, never: false } as const;

interface ReadOptions {
  every?: number | false;
  headers?: Record<string, string>;
}

/** Reads one resource. A path of false leaves the query disabled. */
export function useGet<T>(path: string | false, options: ReadOptions = {}): UseQueryResult<T> {
  return useQuery({
    queryKey: ["get", path],
    queryFn: path ? ({ signal }) => api.get<T>(path, { signal, headers: options.headers }) : skipToken,
    refetchInterval: options.every ?? poll.normal,
  });
}

/** Reads all pages of a list, whose items are under the given key. */
export function useList<T>(
  path: string | false,
  key: string,
  options: ReadOptions = {},
): UseQueryResult<T[]> {
  return useQuery({
    queryKey: ["list", path],
    queryFn: path ? ({ signal }) => getAll<T>(path, key, { signal, headers: options.headers }) : skipToken,
    refetchInterval: options.every ?? poll.normal,
  });
}

/** Reads everything on the page again. Forms and confirmations call it after their change. */
export function refresh(): void {
  void queryClient.invalidateQueries();
}
