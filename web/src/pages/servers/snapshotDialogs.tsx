import { useState } from "react";
import { useNavigate } from "react-router";
import { api } from "../../api/client";
import { useGet } from "../../api/query";
import { FormDialog, TextField, useDryRun, type FormValues } from "../../components";
import type { ApiObject } from "../../components/objects";
import { bytes, count, MiB, nameOf, parseTime } from "../../format";
import { PoolField } from "../pools/pool";
import { pauseWarning, serverPath, type Server } from "./server";
import {
  clonePath,
  cloneServer,
  datedName,
  serverSnapshotsUrl,
  takeSnapshot,
  type ServerSnapshot,
} from "./snapshots";

export function TakeSnapshotDialog({ server }: { server: ApiObject }) {
  const [name] = useState(() => datedName("snapshot"));
  return (
    <FormDialog
      title={`Take a snapshot of ${nameOf(server)}`}
      submitLabel="Take snapshot"
      success={`Taking a snapshot of ${nameOf(server)}.`}
      onSubmit={(v) => takeSnapshot(server.id, v.text("name"), v.optional("description"))}
    >
      <p>
        Keeps all its disks as they are now, without its memory, so that you can roll back to them.{" "}
        {pauseWarning(server)}
      </p>
      <TextField label="Name" name="name" defaultValue={name} required maxLength={255} />
      <TextField label="Description" name="description" maxLength={255} />
    </FormDialog>
  );
}

const sizeThen = (snapshot: ServerSnapshot) =>
  `${count(snapshot.vcpus, "vCPU")}, ${bytes(snapshot.memory_mib * MiB)} memory`;

export function RollBackDialog({ snapshot }: { snapshot: ServerSnapshot }) {
  const server = nameOf({ id: snapshot.server_id, name: snapshot.server_name });
  const path = `${serverSnapshotsUrl}/${snapshot.id}/rollback`;
  const { refusal } = useDryRun({ path });
  const size = useGet<{ server: Server }>(serverPath(snapshot.server_id)).data?.server.flavor;
  return (
    <FormDialog
      title={`Roll back: ${server}`}
      submitLabel="Roll back"
      danger
      success={`Rolling ${server} back to ${nameOf(snapshot)}.`}
      disabled={refusal}
      onSubmit={() => api.post(path)}
    >
      <p>
        Its disks return to <strong>{nameOf(snapshot)}</strong> of{" "}
        {parseTime(snapshot.created).toLocaleString()}. Everything that was written since then is lost, and a
        running guest is restarted.
      </p>
      {size && (size.vcpus !== snapshot.vcpus || size.ram !== snapshot.memory_mib) && (
        <p>It keeps its present size, and does not return to the {sizeThen(snapshot)} that it had then.</p>
      )}
    </FormDialog>
  );
}

export function cloneExplanation(snapshot?: ServerSnapshot): string {
  const like = snapshot
    ? `the size (${sizeThen(snapshot)}) and networks that the server had then`
    : "the same size and networks";
  return `The clone has ${like}, a copy of every disk, and new addresses. The original stays as it is.`;
}

/** Clones a server as it is now, or from one of its snapshots. */
export function CloneDialog({ server, snapshot }: { server: ApiObject; snapshot?: ServerSnapshot }) {
  const navigate = useNavigate();
  const [pool, setPool] = useState<string>();
  const { refusal } = useDryRun({
    path: clonePath(server.id, snapshot?.id),
    body: { clone: { name: "clone", pool } },
  });
  const clone = async (v: FormValues, isOpen: () => boolean) => {
    const id = await cloneServer(server.id, snapshot?.id, v.text("name"), v.optional("pool"));
    if (isOpen()) await navigate(`/servers/${id}`);
  };
  return (
    <FormDialog
      title={`Clone: ${nameOf(server)}`}
      submitLabel="Clone"
      disabled={refusal}
      onChange={(v) => setPool(v.optional("pool"))}
      onSubmit={clone}
    >
      <p>
        {cloneExplanation(snapshot)} {snapshot && `The disks are those of the snapshot ${nameOf(snapshot)}.`}
      </p>
      <TextField label="Name" name="name" defaultValue={`${nameOf(server)}-clone`} required maxLength={255} />
      <PoolField optional="As the original" />
    </FormDialog>
  );
}
