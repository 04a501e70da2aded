import { useState } from "react";
import { api, withQuery } from "../../api/client";
import { poll, useGet } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import { useSession } from "../../auth/session";
import {
  Button,
  type Column,
  LinkButton,
  Loaded,
  perform,
  Section,
  SelectField,
  Table,
  TextField,
  Time,
} from "../../components";
import { DialogButton, optionsOf } from "../../components/objects";
import { useProjectScope } from "../../components/projectScope";
import { bytes, nameOf } from "../../format";
import { useServerNames } from "../compute/lists";
import { useBackupActions } from "./actions";
import { backupsUrl, isRestorable, useTargets, type Backup } from "./backup";
import { BackupStatus, Created, Protection, Size, Source, Until } from "./cells";
import { BackUpDialog, RestoreDialog } from "./dialogs";

const pageSize = 50;

function RestoreButton({ backup, of }: { backup: Backup; of?: Backup["source"] }) {
  return (
    backup.kind !== "cluster" && (
      <DialogButton
        small
        disabled={backup.status !== "available"}
        dialog={<RestoreDialog backup={backup} of={of} />}
      >
        Restore
      </DialogButton>
    )
  );
}

function RecoverButton({ backup }: { backup: Backup }) {
  const recover = () =>
    perform(() => api.post(`${backupsUrl}/${backup.id}/recover`), "The backup is recovered.");
  return (
    <Button small onClick={recover}>
      Recover
    </Button>
  );
}

function storedColumns(canWrite: boolean, server?: Backup["source"]): (Column<Backup> | false)[] {
  return [
    { title: "Status", cell: (b) => <BackupStatus backup={b} /> },
    { title: "Protection", cell: (b) => <Protection backup={b} />, sort: (b) => b.protected_until ?? "" },
    { title: "Size", numeric: true, optional: true, cell: (b) => <Size backup={b} /> },
    {
      title: "Verified",
      optional: true,
      cell: (b) => (b.verified ? <Time value={b.verified} /> : <span className="muted">Never</span>),
    },
    canWrite && { title: "Restore", sort: false, cell: (b) => <RestoreButton backup={b} of={server} /> },
  ];
}

function deletedColumns(canWrite: boolean): (Column<Backup> | false)[] {
  return [
    { title: "Size", numeric: true, optional: true, cell: (b) => bytes(b.size_bytes) },
    { title: "Recoverable", cell: (b) => b.recoverable_until && <Until value={b.recoverable_until} /> },
    canWrite && { title: "Recover", sort: false, cell: (b) => <RecoverButton backup={b} /> },
  ];
}

interface PagedBackupsProps {
  filter: Record<string, string | boolean | undefined>;
  empty: string;
  /** The server on whose page they are. */
  server?: Backup["source"];
}

/** Shows the backups that match a filter of the API, newest first. */
export function PagedBackups({ filter, empty, server }: PagedBackupsProps) {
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
  const targets = useTargets().data;
  const actionsOf = useBackupActions();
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
              !server && { title: "Source", cell: (b) => <Source backup={b} /> },
              { title: "Created", cell: (b) => <Created backup={b} targets={targets} /> },
              { title: "Name", optional: true, cell: nameOf },
              scope.column<Backup>((b) => b.project_id),
              ...(filter.status === "deleted" ? deletedColumns(canWrite) : storedColumns(canWrite, server)),
              !!server &&
                canWrite && {
                  title: "Files",
                  sort: false,
                  cell: (b) =>
                    isRestorable(b) && (
                      <LinkButton small to={`/backups/${b.id}/files`}>
                        Browse
                      </LinkButton>
                    ),
                },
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

export function BackupList({ deleted }: { deleted?: boolean }) {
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
      title={deleted ? "Deleted backups" : "Stored backups"}
      description={deleted && "A deleted backup can be recovered for as long as its target keeps it."}
      actions={
        !deleted && (
          <DialogButton variant="primary" dialog={<BackUpDialog />}>
            Create backup
          </DialogButton>
        )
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
        filter={{ ...filter, status: deleted ? "deleted" : "", all_projects: !scope.projectId || undefined }}
        empty={
          Object.values(filter).some(Boolean)
            ? "No backup matches these filters."
            : deleted
              ? "There is no deleted backup to recover."
              : "There are no backups. Create one, or add a schedule."
        }
      />
    </Section>
  );
}
