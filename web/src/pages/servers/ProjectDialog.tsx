// Moves a server to another project.

import { useState } from "react";
import { api, cluster, identity, withQuery } from "../../api/client";
import { poll, useGet, useList } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import { FormDialog, Loaded, Message, Notice, SelectField } from "../../components";
import { nameOf, printable } from "../../format";
import { byName, qualifiedName, useDomains, type Entry } from "../identity/directory";
import type { Server } from "./server";

type Transfer = Schemas["Transfer"];

function NetworkChoice({ transfer, onChoose }: { transfer: Transfer; onChoose: (id: string) => void }) {
  const { project, networks, lost_networks: lost } = transfer;
  if (lost.length === 0) return null;
  return (
    <>
      <Notice tone="warn">
        {nameOf(project)} cannot use the network {lost.map(nameOf).join(" or ")}. To keep the address, share
        the network with the project first.
        {networks.length === 0 && " The project has no other network."}
      </Notice>
      {networks.length > 0 && (
        <SelectField
          label="New network"
          name="network"
          required
          onChange={({ target }) => onChoose(target.value)}
          options={[
            { value: "", label: "Choose a network" },
            ...byName(networks).map((network) => ({ value: network.id, label: nameOf(network) })),
          ]}
        />
      )}
    </>
  );
}

function Effects({ path, transfer }: { path: string; transfer: Transfer }) {
  const [network, setNetwork] = useState("");
  const onNetwork = useGet<{ transfer: Transfer }>(
    !!network && withQuery(path, { project: transfer.project.id, network }),
  );
  const refusal = (transfer.lost_networks.length > 0 ? onNetwork.data?.transfer : transfer)?.refusal;
  return (
    <>
      <NetworkChoice transfer={transfer} onChoose={setNetwork} />
      {refusal && <Notice tone="warn">{printable(refusal)}</Notice>}
      <ul>
        {transfer.notes.map((note) => (
          <li key={note}>
            <Message text={printable(note)} />
          </li>
        ))}
      </ul>
    </>
  );
}

export function ProjectDialog({ server }: { server: Server }) {
  const path = `${cluster}/instances/${server.id}/transfer`;
  const [project, setProject] = useState("");
  const projects = useList<Entry>(`${identity}/projects`, "projects", { every: poll.slow });
  const domains = useDomains();
  const preview = useGet<{ transfer: Transfer }>(!!project && withQuery(path, { project }));
  return (
    <FormDialog
      title={`Move to project: ${nameOf(server)}`}
      submitLabel="Move"
      success={preview.data && `Moved ${nameOf(server)} to ${nameOf(preview.data.transfer.project)}.`}
      disabled={!preview.data}
      onSubmit={(values) => api.post(path, { transfer: { project, network: values.optional("network") } })}
    >
      <p>Its disks, snapshots and backups go with it, and it keeps running.</p>
      <Loaded query={projects}>
        {(all) => (
          <SelectField
            label="Project"
            required
            value={project}
            onChange={({ target }) => setProject(target.value)}
            options={[
              { value: "", label: "Choose a project" },
              ...byName(all)
                .filter(({ id, enabled }) => enabled && id !== server.tenant_id)
                .map((entry) => ({ value: entry.id, label: qualifiedName(entry, domains) })),
            ]}
          />
        )}
      </Loaded>
      {project && (
        <Loaded query={preview}>{(data) => <Effects key={project} path={path} {...data} />}</Loaded>
      )}
    </FormDialog>
  );
}
