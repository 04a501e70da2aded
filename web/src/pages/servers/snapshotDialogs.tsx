import { useState } from "react";
import { useNavigate } from "react-router";
import { api } from "../../api/client";
import { FormDialog, TextField, type FormValues } from "../../components";
import type { ApiObject } from "../../components/objects";
import { bytes, count, MiB, nameOf, parseTime } from "../../format";
import { PoolField } from "../pools/pool";
import { pauseWarning } from "./server";
import { cloneServer, datedName, serverSnapshotsUrl, takeSnapshot, type ServerSnapshot } from "./snapshots";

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

export function RollBackDialog({ snapshot }: { snapshot: ServerSnapshot }) {
  const server = nameOf({ id: snapshot.server_id, name: snapshot.server_name });
  return (
    <FormDialog
      title={`Roll back: ${server}`}
      submitLabel="Roll back"
      danger
      success={`Rolling ${server} back to ${nameOf(snapshot)}.`}
      onSubmit={() => api.post(`${serverSnapshotsUrl}/${snapshot.id}/rollback`)}
    >
      <p>
        Its disks return to <strong>{nameOf(snapshot)}</strong> of{" "}
        {parseTime(snapshot.created).toLocaleString()}. Everything that was written since then is lost, and a
        running guest is restarted.
      </p>
    </FormDialog>
  );
}

export function cloneExplanation(snapshot?: ServerSnapshot): string {
  const like = snapshot
    ? `the size (${count(snapshot.vcpus, "vCPU")}, ${bytes(snapshot.memory_mib * MiB)} memory) and networks that the server had then`
    : "the same size and networks";
  return `The clone has ${like}, a copy of every disk, and new addresses. The original keeps running.`;
}

/** Clones a server as it is now, or from one of its snapshots. */
export function CloneDialog({ server, snapshot }: { server: ApiObject; snapshot?: ServerSnapshot }) {
  const navigate = useNavigate();
  const clone = async (v: FormValues, isOpen: () => boolean) => {
    const id = await cloneServer(server.id, snapshot?.id, v.text("name"), v.optional("pool"));
    if (isOpen()) await navigate(`/servers/${id}`);
  };
  return (
    <FormDialog title={`Clone: ${nameOf(server)}`} submitLabel="Clone" onSubmit={clone}>
      <p>
        {cloneExplanation(snapshot)} {snapshot && `The disks are those of the snapshot ${nameOf(snapshot)}.`}
      </p>
      <TextField label="Name" name="name" defaultValue={`${nameOf(server)}-clone`} required maxLength={255} />
      <PoolField optional="As the original" />
    </FormDialog>
  );
}
