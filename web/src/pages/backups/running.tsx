// A server that runs from its backup, and the drills and restore tests that always do.

import { api, cluster } from "../../api/client";
import { poll, useGet } from "../../api/query";
import type { Reply, Schemas } from "../../api/schemas";
import { useSession } from "../../auth/session";
import { Badge, Button, Message, Notice, type Action } from "../../components";
import { confirmAction, type ApiObject } from "../../components/objects";
import { nameOf, printable } from "../../format";

export const drillTag = "kilonova-drill";

export function TrialBadge({ trial }: { trial?: string }) {
  return trial ? <Badge tone="warn">{trial === "test" ? "restore test" : "drill"}</Badge> : null;
}

/** The request deletes what it can, and is repeated until the project is gone. */
export function endDrillAction(project: ApiObject, ended: () => unknown): Action {
  const end = async () => {
    const path = `${cluster}/projects/${project.id}/end-drill`;
    while ((await api.post<Reply<"postProjectsByProjectEndDrill">>(path)).drill.left > 0)
      await new Promise((resolve) => setTimeout(resolve, 1000));
    await ended();
  };
  return confirmAction(
    "End drill",
    `End the drill ${nameOf(project)}`,
    "The project is deleted with its servers, volumes and networks. This cannot be undone.",
    end,
  );
}

/** A server that has started from its backup loses what it has written since. */
export function cancelRestoreAction(server: ApiObject, started: boolean): Action {
  const outcome =
    "A server that was restored in place returns to its former disks, and a new one is left without disks.";
  return confirmAction(
    started ? "Discard writes and cancel" : "Cancel restore",
    `Cancel the restore of ${nameOf(server)}`,
    started ? `${outcome} What it has written since it started from the backup is lost.` : outcome,
    () =>
      api.post(`${cluster}/instances/${server.id}/cancel-restore${started ? "?discard_writes=true" : ""}`),
  );
}

export function RestoreNotice({ server }: { server: ApiObject }) {
  const { canWrite } = useSession();
  const path = `${cluster}/instances/${server.id}`;
  const { restore, trial } =
    useGet<Schemas["ServerRestore"]>(`${path}/restore`, { every: poll.fast }).data ?? {};
  const cancel = cancelRestoreAction(server, restore?.state !== "restoring");
  return (
    <>
      {trial && (
        <Notice>
          <TrialBadge trial={trial} /> This is a copy that runs on isolated networks, and not the real server.
        </Notice>
      )}
      {restore && (restore.state !== "trial" || restore.waiting) && (
        <Notice
          tone={restore.waiting ? "warn" : undefined}
          action={
            canWrite && (
              <Button small onClick={cancel.run}>
                Cancel restore
              </Button>
            )
          }
        >
          <Message text={printable(describe(restore))} />
        </Notice>
      )}
    </>
  );
}

function describe({ state, progress, waiting, in_full }: Schemas["RunningRestore"]): string {
  if (waiting) return `The restore is waiting, and the server keeps its writes: ${waiting}.`;
  const written = `${progress} % of its disks are written.`;
  if (state === "copying") return `The server runs from its backup. ${written}`;
  return in_full
    ? `The server cannot start from its backup, because ${in_full}. ${written}`
    : `The server is being restored. ${written}`;
}
