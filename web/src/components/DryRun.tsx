// Asks the cluster how it would answer a form's request, so that the form cannot disagree with it.

import { skipToken, useQuery } from "@tanstack/react-query";
import { useEffect, useState } from "react";
import { cluster, readJson, request } from "../api/client";
import { poll } from "../api/query";
import type { Schemas } from "../api/schemas";
import { Message } from "./Message";

/** A POST request. */
export interface Proposal {
  path: string;
  body?: unknown;
}

const typingPauseMs = 200;

async function tryRequest(proposal: string, signal: AbortSignal): Promise<Schemas["DryRun"]> {
  const body = { dry_run: JSON.parse(proposal) as Proposal };
  const response = await request("POST", `${cluster}/dry-run`, { body, signal });
  return (await readJson<{ dry_run: Schemas["DryRun"] }>(response)).dry_run;
}

/**
 * Returns the refusal of a request, for a form's disabled, and what it needs of the project's quotas.
 * Both are undefined while there is no answer, so a form can still be submitted if the dry run fails.
 */
export function useDryRun(proposal: Proposal | false | undefined) {
  const asked = proposal ? JSON.stringify(proposal) : "";
  const [settled, setSettled] = useState(asked);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(asked), typingPauseMs);
    return () => clearTimeout(timer);
  }, [asked]);
  const query = useQuery({
    queryKey: ["dry run", settled],
    queryFn: settled ? ({ signal }) => tryRequest(settled, signal) : skipToken,
    refetchInterval: ({ state }) => (state.data?.refusal ? poll.fast : poll.normal),
    gcTime: 0,
  });
  const answer = asked === settled && !query.isError ? query.data : undefined;
  return {
    refusal: answer?.refusal ? <Message text={answer.refusal} remedy={answer.remedy} /> : undefined,
    needs: answer?.needs,
  };
}
