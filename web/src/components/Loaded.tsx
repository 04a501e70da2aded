import type { UseQueryResult } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { ApiError, remedyOf } from "../api/http";
import { messageOf } from "../format";
import { Button } from "./Button";
import { Notice } from "./display";
import { Message } from "./Message";

interface LoadedProps<T> {
  query: Pick<UseQueryResult<T>, "data" | "error" | "dataUpdatedAt"> & { refetch: () => unknown };
  children: (data: T) => ReactNode;
}

/**
 * Renders the result of a query. A failure is never shown as an empty result: it is shown as an error,
 * above the last data if there is any. Data that the user may no longer see is dropped.
 */
export function Loaded<T>({ query, children }: LoadedProps<T>) {
  const { data, error } = query;
  const gone = error instanceof ApiError && (error.status === 403 || error.status === 404);
  const usable = data !== undefined && !gone && !(error && Array.isArray(data) && data.length === 0);
  if (!error && !usable) return <Loading />;
  return (
    <>
      {error && (
        <Notice
          tone={usable ? "warn" : "bad"}
          action={
            <Button small onClick={() => void query.refetch()}>
              Retry
            </Button>
          }
        >
          <Message text={messageOf(error).replace(/\w$/, "$&.")} remedy={remedyOf(error)} />{" "}
          {usable && `This is the state of ${new Date(query.dataUpdatedAt).toLocaleTimeString()}.`}
        </Notice>
      )}
      {usable && children(data)}
    </>
  );
}

export function Loading() {
  return (
    <p className="loading" aria-busy="true">
      Loading…
    </p>
  );
}
