// The deleted servers that can still be restored.

import { useState } from "react";
import { api } from "../../api/client";
import { poll } from "../../api/query";
import { useSession } from "../../auth/session";
import { Badge, Button, Loaded, openDialog, Page, perform, Table, Time } from "../../components";
import { DialogButton, ObjectLink, together } from "../../components/objects";
import { nameOf, parseTime } from "../../format";
import { RecycleBinDialog } from "../settings/RecycleBin";
import { useServerOptions } from "../volumes/volume";
import { useLoad } from "./choices";
import { DeleteDialog } from "./DeleteDialog";
import { keepingTime } from "./keepingTime";
import { deletedStatus, loadAll, type Listed } from "./listed";
import { serverPath } from "./server";
import "./servers.css";

function restore(server: Listed) {
  perform(
    () => api.post(`${serverPath(server.id)}/action`, { restore: null }),
    `Restoring ${nameOf(server)}. It starts unless it was stopped.`,
  );
}

function Deadline({ value }: { value?: string }) {
  return (
    value && (
      <>
        {parseTime(value).toLocaleString()}{" "}
        <span className="muted">
          (<Time value={value} />)
        </span>
      </>
    )
  );
}

export default function RecycleBin() {
  const { isAdmin, canWrite } = useSession();
  const [ids, setIds] = useState<ReadonlySet<string>>(new Set());
  const filters = { status: deletedStatus, all_projects: isAdmin ? "true" : undefined };
  const deleted = useLoad(["recycle-bin"], () => loadAll(filters), poll.fast);
  const options = useServerOptions();
  const seconds = options.data?.recycle_bin_seconds;
  const selected = deleted.data?.filter(({ id }) => ids.has(id)) ?? [];
  const erase = (servers: Listed[]) => openDialog(<DeleteDialog erase servers={servers} />);
  const actions = (
    <>
      {selected.length > 0 && (
        <Button variant="destructive" onClick={() => erase(selected)}>
          Erase selected
        </Button>
      )}
      {isAdmin && seconds !== undefined && (
        <DialogButton dialog={<RecycleBinDialog seconds={seconds} />}>
          {seconds ? "Change" : "Turn on"}
        </DialogButton>
      )}
    </>
  );
  const kept = (time: string) =>
    options.data?.declines_recycle_bin
      ? `This project does not use the recycle bin, so its servers are erased at once. Other projects keep theirs for ${time}.`
      : `A deleted server can be restored for ${time}, and is then erased.`;
  const description = seconds
    ? kept(keepingTime(seconds))
    : seconds === 0 && "The recycle bin is off, so a deleted server is erased at once.";
  return (
    <Page title="Recycle bin" description={description} actions={actions}>
      <Loaded query={together(deleted, options)}>
        {([servers]) => (
          <Table
            label="Deleted servers"
            rows={servers}
            empty="The recycle bin is empty."
            selection={canWrite ? { ids, set: setIds } : undefined}
            columns={[
              {
                title: "Name",
                cell: (s) => (
                  <>
                    <ObjectLink area="servers" object={s} /> {s.locked && <Badge tone="warn">locked</Badge>}
                  </>
                ),
                sort: (s) => s.name,
              },
              isAdmin && { title: "Project", optional: true, cell: (s) => nameOf(s.project) },
              {
                title: "Addresses",
                optional: true,
                cell: (s) => <span className="mono">{s.addresses.join(", ")}</span>,
              },
              {
                title: "Kept until",
                cell: (s) => <Deadline value={s.kept_until} />,
                sort: (s) => s.kept_until ?? "",
              },
              canWrite && {
                title: "",
                cell: (s) => (
                  <div className="row" style={{ flexWrap: "nowrap" }}>
                    <Button small disabled={!!s.task} onClick={() => restore(s)}>
                      Restore
                    </Button>
                    <Button small disabled={!!s.task} variant="destructive" onClick={() => erase([s])}>
                      Erase
                    </Button>
                  </div>
                ),
              },
            ]}
          />
        )}
      </Loaded>
    </Page>
  );
}
