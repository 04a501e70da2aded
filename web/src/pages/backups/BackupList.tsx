import { useState } from "react";
import { api, withQuery } from "../../api/client";
import { poll, useGet } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import { useSession } from "../../auth/session";
import {
  Button,
  confirmDelete,
  Loaded,
  perform,
  Section,
  SelectField,
  Status,
  Table,
  TextField,
  Time,
  type Actions,
} from "../../components";
import { DialogButton, optionsOf } from "../../components/objects";
import { useProjectScope } from "../../components/projectScope";
import { bytes, nameOf, printable } from "../../format";
import { useServerNames } from "../compute/lists";
import { backupsUrl, type Backup } from "./backup";
import { BackUpDialog, RestoreDialog } from "./dialogs";

const pageSize = 50;

function actionsOf(backup: Backup): Actions {
  const url = `${backupsUrl}/${backup.id}`;
  const name = `${nameOf(backup)} of ${backup.kind === "cluster" ? "the cluster" : nameOf(backup.source)}`;
  return [
    { label: "Verify", run: () => perform(() => api.post(`${url}/verify`), "The backup is being verified.") },
    {
      label: "Delete",
      danger: true,
      run: () => confirmDelete("backup", name, () => api.delete(url), "Other backups do not depend on it."),
    },
  ];
}

function Source({ backup: { kind, source } }: { backup: Backup }) {
  if (kind === "cluster") return "The cluster's state";
  return (
    <>
      <strong>{nameOf(source)}</strong> {kind === "volume" && <span className="muted">volume</span>}
    </>
  );
}

function BackupStatus({ backup }: { backup: Backup }) {
  const busy = ["creating", "restoring"].includes(backup.status);
  return (
    <>
      <Status value={backup.verifying ? "verifying" : backup.status} /> {busy && `${backup.progress} %`}
      <div className="muted">{printable(backup.fault || backup.waiting)}</div>
    </>
  );
}

interface PagedBackupsProps {
  filter: Record<string, string | boolean | undefined>;
  empty: string;
  ofOneServer?: boolean;
}

/** Shows the backups that match a filter of the API, newest first. */
export function PagedBackups({ filter, empty, ofOneServer }: PagedBackupsProps) {
  const { canWrite } = useSession();
  const scope = useProjectScope();
  const path = withQuery(backupsUrl, filter);
  // The markers of the pages before this one. They belong to one filter.
  const [paging, setPaging] = useState({ path, markers: [] as string[] });
  const markers = paging.path === path ? paging.markers : [];
  const query = useGet<Schemas["Backups"]>(withQuery(path, { limit: pageSize, marker: markers.at(-1) }), {
    every: poll.fast,
  });
  const next = query.data?.next_marker;
  const restore = (b: Backup) =>
    b.kind !== "cluster" && (
      <DialogButton small disabled={b.status !== "available"} dialog={<RestoreDialog backup={b} />}>
        Restore
      </DialogButton>
    );
  return (
    <>
      <Loaded query={query}>
        {({ backups }) => (
          <Table
            label="Backups"
            rows={backups}
            empty={empty}
            actions={canWrite ? actionsOf : undefined}
            columns={[
              !ofOneServer && { title: "Source", cell: (b) => <Source backup={b} /> },
              { title: "Created", cell: (b) => <Time value={b.created} /> },
              { title: "Name", optional: true, cell: nameOf },
              { title: "Status", cell: (b) => <BackupStatus backup={b} /> },
              scope.column<Backup>((b) => b.project_id),
              { title: "Size", numeric: true, optional: true, cell: (b) => bytes(b.size_bytes) },
              { title: "Uploaded", numeric: true, optional: true, cell: (b) => bytes(b.uploaded_bytes) },
              {
                title: "Verified",
                optional: true,
                cell: (b) =>
                  b.verified ? <Time value={b.verified} /> : <span className="muted">Never</span>,
              },
              canWrite && { title: "Restore", sort: false, cell: restore },
            ]}
          />
        )}
      </Loaded>
      <div className="form-buttons">
        {markers.length > 0 && (
          <Button onClick={() => setPaging({ path, markers: markers.slice(0, -1) })}>Newer</Button>
        )}
        {next && <Button onClick={() => setPaging({ path, markers: [...markers, next] })}>Older</Button>}
      </div>
    </>
  );
}

export function BackupList() {
  const { isAdmin } = useSession();
  const scope = useProjectScope();
  const servers = useServerNames(!scope.projectId).data ?? [];
  const [search, setSearch] = useState("");
  const [kind, setKind] = useState("");
  const [server, setServer] = useState("");
  const ofServers = kind === "" || kind === "server";
  const filter = { search: search.trim(), kind, server: ofServers ? server : "" };
  const all = { value: "", label: "All" };
  return (
    <Section
      title="Stored backups"
      actions={
        <DialogButton variant="primary" dialog={<BackUpDialog />}>
          Create backup
        </DialogButton>
      }
    >
      <div className="server-filters">
        <TextField
          label="Search"
          type="search"
          placeholder="Server, volume or backup"
          value={search}
          onChange={({ target }) => setSearch(target.value)}
        />
        <SelectField
          label="Kind"
          value={kind}
          onChange={({ target }) => setKind(target.value)}
          options={[
            all,
            { value: "server", label: "Servers" },
            { value: "volume", label: "Volumes" },
            ...(isAdmin ? [{ value: "cluster", label: "Cluster state" }] : []),
          ]}
        />
        {ofServers && (
          <SelectField
            label="Of the server"
            value={server}
            onChange={({ target }) => setServer(target.value)}
            options={[all, ...optionsOf(servers)]}
          />
        )}
        {scope.toggle}
      </div>
      <PagedBackups
        filter={{ ...filter, all_projects: !scope.projectId || undefined }}
        empty={
          Object.values(filter).some(Boolean)
            ? "No backup matches these filters."
            : "There are no backups. Create one, or add a schedule."
        }
      />
    </Section>
  );
}
