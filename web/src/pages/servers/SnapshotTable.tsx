import type { ReactNode } from "react";
import { Link } from "react-router";
import { api } from "../../api/client";
import { useSession } from "../../auth/session";
import {
  Button,
  confirmDelete,
  Message,
  openDialog,
  plainServerStatus,
  Status,
  Table,
  Time,
} from "../../components";
import { nameOf, printable } from "../../format";
import { CloneDialog, RollBackDialog } from "./snapshotDialogs";
import { serverSnapshotsUrl, type ServerSnapshot } from "./snapshots";

const serverOf = (s: ServerSnapshot) => ({ id: s.server_id, name: s.server_name });

function survival(s: ServerSnapshot) {
  if (s.survives_host) return "Yes";
  return s.copying ? "Not yet: copying" : "No";
}

function whyNoRollback({ status, server_status: server }: ServerSnapshot): string | false {
  if (status !== "available") return "The snapshot is not available.";
  if (server === "VERIFY_RESIZE") return "Confirm or revert the server's resize first.";
  const possible = ["ACTIVE", "SHUTOFF", "PAUSED", "SUSPENDED", "RESCUE", "ERROR"].includes(server);
  return !possible && `The server's status is “${plainServerStatus(server)}”.`;
}

function actionsOf(s: ServerSnapshot) {
  const remove = () => api.delete(`${serverSnapshotsUrl}/${s.id}`);
  return [
    {
      label: "Clone",
      disabled: s.status !== "available" && "The snapshot is not available.",
      run: () => openDialog(<CloneDialog server={serverOf(s)} snapshot={s} />),
    },
    {
      label: "Delete",
      danger: true,
      run: () => confirmDelete("snapshot", `${nameOf(s)} of ${nameOf(serverOf(s))}`, remove),
    },
  ];
}

interface Props {
  rows: ServerSnapshot[];
  empty: ReactNode;
  withServer?: boolean;
}

export function ServerSnapshotTable({ rows, empty, withServer = false }: Props) {
  const { canWrite } = useSession();
  return (
    <Table
      label="Snapshots of servers"
      rows={rows}
      empty={empty}
      actions={canWrite ? actionsOf : undefined}
      columns={[
        {
          title: "Name",
          cell: (s) => (
            <>
              {nameOf(s)}
              <div className="muted">{printable(s.description)}</div>
            </>
          ),
        },
        withServer && {
          title: "Server",
          cell: (s) => <Link to={`/servers/${s.server_id}/snapshots`}>{nameOf(serverOf(s))}</Link>,
        },
        {
          title: "Status",
          cell: (s) => (
            <>
              <Status value={s.status} />
              <div className="muted">
                <Message text={printable(s.fault)} />
              </div>
            </>
          ),
        },
        { title: "Survives its host", optional: true, cell: survival },
        { title: "Size", numeric: true, optional: true, cell: (s) => `${s.size_gib} GiB` },
        { title: "Taken", optional: true, cell: (s) => <Time value={s.created} /> },
        canWrite && {
          title: "Rollback",
          sort: false,
          cell: (s) => (
            <Button
              variant="destructive"
              small
              disabled={whyNoRollback(s)}
              onClick={() => openDialog(<RollBackDialog snapshot={s} />)}
            >
              Roll back
            </Button>
          ),
        },
      ]}
    />
  );
}
