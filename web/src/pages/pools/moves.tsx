// Moves of disks between pools: the dialog that starts one, and its progress.

import { useState } from "react";
import { api, cluster, withQuery } from "../../api/client";
import { poll, useList } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import { useSession } from "../../auth/session";
import {
  Button,
  CheckField,
  FormDialog,
  Message,
  Notice,
  perform,
  TextField,
  toast,
  type FormValues,
} from "../../components";
import type { ApiObject } from "../../components/objects";
import { bytes, MiB, nameOf, printable } from "../../format";
import { PoolField } from "./pool";

type Move = Schemas["DiskMove"];

const movesUrl = `${cluster}/disk-moves`;

export function SpeedField() {
  return (
    <TextField
      label="Speed limit (MiB/s)"
      name="limit"
      type="number"
      min={1}
      hint="Leave it empty for no limit."
    />
  );
}

export const speedOf = (v: FormValues) => (v.number("limit") ?? 0) * MiB;

interface MoveDialogProps {
  server?: ApiObject;
  volume?: ApiObject;
  /** One of the server's own disks, such as "root". Without it, all its disks move. */
  disk?: string;
}

export function MoveDialog({ server, volume, disk }: MoveDialogProps) {
  const move = async (v: FormValues) => {
    const { warning } = await api.post<Schemas["DiskMoves"]>(movesUrl, {
      server: server?.id,
      volume: volume?.id,
      disks: disk && [disk],
      pool: v.text("pool"),
      bytes_per_second: speedOf(v),
      allow_no_ha: v.checked("noHa"),
    });
    toast(`The move has begun. ${warning ?? ""}`);
  };
  const subject = server
    ? `the ${disk ? `${disk} disk` : "disks"} of ${nameOf(server)}`
    : volume && nameOf(volume);
  return (
    <FormDialog title={`Move ${subject}`} submitLabel="Move" onSubmit={move}>
      <p>
        A running guest keeps working, and pauses for a moment at the end. A server with a replica cannot fail
        over until the replica is rebuilt after the move.
      </p>
      <PoolField />
      <SpeedField />
      <CheckField name="noHa" label="Move even if the server cannot fail over from the new pool" />
    </FormDialog>
  );
}

function Progress({ move, waiting }: { move: Move; waiting: number }) {
  const cancel = () => perform(() => api.post(`${movesUrl}/${move.id}/cancel`), "The move was cancelled.");
  const cancellable = useSession().canWrite && move.status !== "switching";
  return (
    <Notice
      action={
        cancellable && (
          <Button small onClick={cancel}>
            Cancel the move
          </Button>
        )
      }
    >
      <label className="stack">
        <span>
          Moving <strong>{printable(move.disk)}</strong> from {move.from} to {move.to}
          {move.total_bytes > 0 && `: ${bytes(move.copied_bytes)} of ${bytes(move.total_bytes)}`}.
          {waiting > 0 && ` Disks that follow: ${waiting}.`}
        </span>
        <progress max={100} value={move.progress} />
      </label>
    </Notice>
  );
}

/** Shows the move under way of a server's disks or of a volume, or why the last one failed. */
export function MoveNotice(of: { server: string } | { volume: string }) {
  const [dismissed, setDismissed] = useState<string>();
  const moves = useList<Move>(withQuery(movesUrl, of), "disk_moves", { every: poll.fast }).data ?? [];
  const [current, ...waiting] = moves.filter(({ status }) =>
    ["queued", "copying", "switching"].includes(status),
  );
  if (current) return <Progress move={current} waiting={waiting.length} />;
  const failed = moves.find(
    ({ status, created }) => status === "failed" && created === moves.at(-1)?.created,
  );
  if (!failed || failed.id === dismissed) return null;
  return (
    <Notice
      tone="warn"
      action={
        <Button small onClick={() => setDismissed(failed.id)}>
          Dismiss
        </Button>
      }
    >
      The disk <strong>{printable(failed.disk)}</strong> could not move to {failed.to}, and stays in{" "}
      {failed.from}: <Message text={printable(failed.fault)} />
    </Notice>
  );
}
