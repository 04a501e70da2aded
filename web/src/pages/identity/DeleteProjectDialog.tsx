// Deletes a project, with all that it has if the user says so.

import { useState } from "react";
import { api, cluster, withQuery } from "../../api/client";
import { poll, refresh, useGet } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import type { Named } from "../../auth/session";
import { Affected, CheckField, FormDialog, Loaded, Notice, toast } from "../../components";
import { count, nameOf, printable } from "../../format";
import { listNames } from "../servers/bulk";
import { words } from "../servers/server";

type Purge = Schemas["ProjectPurge"];
type Item = Schemas["PurgeItem"];

const pauseMillis = 300;

const nounOf = ({ type }: Item) =>
  ({ floating_ip: "floating IP", rbac_policy: "sharing rule" })[type] ?? words(type).toLowerCase();

/** Returns a line for each type of the items, and for each reason why they stay. */
function describe(items: Item[]): string[] {
  const groups = new Map<string, [Item, ...Item[]]>();
  for (const item of items) {
    const key = `${item.type} ${item.stays}`;
    groups.set(key, [item, ...(groups.get(key) ?? [])]);
  }
  return [...groups.values()].map((group) => {
    const named = group.filter(({ name }) => name);
    const names = named.length > 0 ? `: ${listNames(named)}` : "";
    const reason = group[0].stays ? ` (${printable(group[0].stays)})` : "";
    return count(group.length, nounOf(group[0])) + names + reason;
  });
}

function failureOf({ error, items }: Purge): string | undefined {
  const failed = items.find((item) => item.error);
  return failed ? `The ${nounOf(failed)} ${nameOf(failed)} could not be deleted. ${failed.error}` : error;
}

export function DeleteProjectDialog({ project, onDeleted }: { project: Named; onDeleted: () => unknown }) {
  const [force, setForce] = useState(false);
  const [agreed, setAgreed] = useState<Schemas["PurgeAgreement"]>();
  const path = withQuery(`${cluster}/projects/${project.id}/purge`, { force: force ? "true" : undefined });
  const [running, setRunning] = useState<Purge>();
  const query = useGet<{ purge: Purge }>(path, { every: poll.never });
  const plan = running ?? query.data?.purge;
  const going = plan?.items.filter(({ stays }) => !stays) ?? [];
  const staying = plan?.items.filter(({ stays }) => stays) ?? [];
  // The list can be read again while the dialog is open. The user's agreement is only to the one that was shown.
  const agreement = query.data?.purge.agreement;
  const agrees = !!agreed && (!!running || JSON.stringify(agreed) === JSON.stringify(agreement));
  const toBin = !!plan?.recycle_bin && plan.items.some(({ type }) => type === "server");

  const purge = async (_: unknown, isOpen: () => boolean) => {
    try {
      while (isOpen()) {
        const now = (await api.post<{ purge: Purge }>(path, { agreement })).purge;
        setRunning(now);
        if (now.state === "deleted") {
          toast(`Deleted project ${nameOf(project)}.`);
          return await onDeleted();
        }
        if (now.state === "blocked") {
          throw new Error(
            failureOf(now) ?? "The rest has been deleted. The project stays while it has these objects.",
          );
        }
        await new Promise((resolve) => setTimeout(resolve, pauseMillis));
      }
      toast(`The deletion of project ${nameOf(project)} has stopped. Delete it again to finish that.`, "bad");
    } catch (error) {
      setAgreed(undefined);
      refresh();
      throw error;
    } finally {
      setRunning(undefined);
    }
  };

  return (
    <FormDialog
      title="Delete project"
      submitLabel="Delete"
      danger
      disabled={!plan || plan.state === "blocked" || (going.length > 0 && !agrees)}
      onSubmit={purge}
    >
      <p>
        Delete the project <strong>{nameOf(project)}</strong>? This cannot be undone.
      </p>
      {running ? (
        <Notice tone="busy">{count(running.items.length, "object")} left. Keep this dialog open.</Notice>
      ) : (
        <Loaded query={query}>
          {() => (
            <>
              <Affected items={describe(going)}>
                These are deleted, with its security groups, schedules and secrets:
              </Affected>
              <Affected items={describe(staying)}>These stay, and so does the project:</Affected>
            </>
          )}
        </Loaded>
      )}
      {(toBin || force) && (
        <CheckField
          label="Erase its servers at once"
          checked={force}
          disabled={!!running}
          onChange={({ target }) => {
            setForce(target.checked);
            setAgreed(undefined);
          }}
          hint="Otherwise they go to the recycle bin, and the project stays until they are erased."
        />
      )}
      {going.length > 0 && (
        <CheckField
          label={`Delete ${count(going.length, "object")}`}
          checked={agrees}
          onChange={({ target }) => setAgreed(target.checked ? agreement : undefined)}
        />
      )}
    </FormDialog>
  );
}
