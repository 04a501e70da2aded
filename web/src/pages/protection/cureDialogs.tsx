// The dialogs behind the buttons of the checklist.

import type { ReactNode } from "react";
import { api, cluster } from "../../api/client";
import { poll } from "../../api/query";
import type { Named } from "../../auth/session";
import { FormDialog, Loaded, toast } from "../../components";
import { nameOf } from "../../format";
import { describeCancelled, listNames, sendToAll } from "../servers/bulk";
import { protectServer } from "../servers/protect";
import { useStatus } from "./status";

const everyRow = 1_000_000;

interface ForEachProps {
  /** The code of the finding whose servers or volumes are meant. */
  code: string;
  verb: string;
  send: (object: Named) => Promise<unknown>;
  children: ReactNode;
}

/** A finding names only its first objects, so the dialog reads all rows of the status. */
function ForEachDialog({ code, verb, send, children }: ForEachProps) {
  const query = useStatus(everyRow, poll.never);
  const { servers = [], volumes = [] } = query.data?.status ?? {};
  const objects = [...servers, ...volumes]
    .filter(({ gaps }) => gaps.some((gap) => gap.code === code && gap.remedy))
    .map(({ id = "", name = "" }) => ({ id, name }));
  const submit = async (_: unknown, isOpen: () => boolean) => {
    const { accepted, failures } = await sendToAll(send, objects, isOpen);
    if (!isOpen())
      return toast(describeCancelled(verb, objects.length, accepted, [...failures.keys()]), "bad");
    if (accepted.length > 0) toast(`Requested for ${listNames(accepted)}.`);
    const [first] = failures.values();
    if (first) throw new Error(`It failed for ${listNames([...failures.keys()])}. ${first}`);
  };
  return (
    <FormDialog
      title={verb}
      submitLabel={verb}
      disabled={query.isFetching || !objects.length}
      onSubmit={submit}
    >
      <p>{children}</p>
      <Loaded query={query}>
        {() => (
          <ul className="cure-names" tabIndex={0}>
            {objects.map((object) => (
              <li key={object.id}>{nameOf(object)}</li>
            ))}
            {objects.length === 0 && <li>Nothing needs this any more.</li>}
          </ul>
        )}
      </Loaded>
    </FormDialog>
  );
}

export function TurnOnHaDialog({ code }: { code: string }) {
  return (
    <ForEachDialog code={code} verb="Turn on HA" send={protectServer}>
      Each of these servers gets a replica of its local disks, and restarts on another host if its own dies.
    </ForEachDialog>
  );
}

export function BackUpDialog({ code, kind }: { code: string; kind: string }) {
  const send = ({ id }: Named) => api.post(`${cluster}/backups`, { backup: { [kind]: id } });
  return (
    <ForEachDialog code={code} verb="Back up now" send={send}>
      Each of these {kind}s is saved to the default target.
    </ForEachDialog>
  );
}
