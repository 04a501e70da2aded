// The dialogs that move a server to another host.

import { useState } from "react";
import { Link } from "react-router";
import { api, cluster } from "../../api/client";
import { CheckField, FieldGroup, Loaded, Notice, Time, useCloseDialog, useDryRun } from "../../components";
import { bytes, count, percent } from "../../format";
import { isAncestor, useServerBackups } from "../backups/backup";
import { useHosts, useHostUsage, type Host, type HostUsage } from "../hosts/nodes";
import { ActionDialog } from "./dialogs";
import { useProtection } from "./protect";
import { act, serverPath, takesServers, type Server } from "./server";
import { useList } from "../../api/query";
import type { Schemas } from "../../api/schemas";

interface Props {
  server: Server;
}

function describeLoad(host: Host, load?: HostUsage): string {
  const parts = [
    load && `CPU ${percent(load.cpu)}`,
    load?.memory_total && `memory ${bytes(load.memory)} of ${bytes(load.memory_total)}`,
    count(host.instances, "server"),
  ];
  return parts.filter(Boolean).join(" · ");
}

function Destination({ server }: Props) {
  const hosts = useHosts();
  const usage = useHostUsage(hosts.data?.length ?? 0).data;
  const current = server["OS-EXT-SRV-ATTR:host"];
  return (
    <FieldGroup label="Destination">
      <div className="server-checks server-hosts">
        <CheckField type="radio" name="host" value="" label="The best available host" defaultChecked />
        <Loaded query={hosts}>
          {(all) =>
            all.filter(takesServers).map((host) => (
              <CheckField
                key={host.id}
                type="radio"
                name="host"
                value={host.name}
                label={host.name === current ? `${host.name} (its host now)` : host.name}
                disabled={host.name === current}
                hint={describeLoad(
                  host,
                  usage?.find(({ id }) => id === host.id),
                )}
              />
            ))
          }
        </Loaded>
      </div>
      {hosts.data?.every((host) => host.name === current || !takesServers(host)) && (
        <Notice tone="warn">No other host accepts servers.</Notice>
      )}
    </FieldGroup>
  );
}

export function LiveMigrate({ server }: Props) {
  return (
    <ActionDialog
      server={server}
      verb="Live migrate"
      onSubmit={(v) =>
        act(server, { "os-migrateLive": { host: v.optional("host") ?? null, block_migration: "auto" } })
      }
      fields={<Destination server={server} />}
    >
      Moves the server and its local disks to another host while it runs.
    </ActionDialog>
  );
}

export function ColdMigrate({ server }: Props) {
  return (
    <ActionDialog
      server={server}
      verb="Cold migrate"
      onSubmit={(v) => act(server, { migrate: { host: v.optional("host") ?? null } })}
      fields={<Destination server={server} />}
    >
      The server is off while it moves to another host. Afterwards you confirm or revert the move, as for a
      resize.
    </ActionDialog>
  );
}

/** Says whether a backup could bring back the data that an evacuation loses. */
function BackupAdvice({ server }: Props) {
  const close = useCloseDialog();
  return (
    <Loaded query={useServerBackups(server.id)}>
      {({ backups }) => {
        const backup = backups.find(isAncestor);
        if (!backup) return <Notice>It has no recent backup. If the host may return, wait for it.</Notice>;
        return (
          <Notice>
            It was backed up <Time value={backup.created} />. To get that data back,{" "}
            <Link to={`/servers/${server.id}/backups`} onClick={close}>
              restore the backup
            </Link>
            .
          </Notice>
        );
      }}
    </Loaded>
  );
}

/** With erase, the form proposes to erase the local disks. */
export function Evacuate({ server, erase = false }: Props & { erase?: boolean }) {
  const [chosen, choose] = useState<{ erase: boolean; host?: string }>({ erase });
  const path = `${serverPath(server.id)}/action${chosen.erase ? "" : "?keep_disks=true"}`;
  const body = { evacuate: { host: chosen.host } };
  const { refusal } = useDryRun({ path, body });
  const hosts = useList<Schemas["Node"]>(`${cluster}/nodes`, "nodes").data;
  const confirmed = hosts?.find(({ name }) => name === server["OS-EXT-SRV-ATTR:host"])?.lost?.confirmed;
  const replicated = useProtection(server.id).data?.replica === "current";
  return (
    <ActionDialog
      server={server}
      verb="Evacuate"
      danger
      disabled={refusal}
      onChange={(v) => choose({ erase: v.checked("erase"), host: v.optional("host") })}
      onSubmit={() => api.post(path, body)}
      fields={
        <>
          {!replicated && <BackupAdvice server={server} />}
          {!confirmed && (
            <Notice tone="warn">
              Make sure that {server["OS-EXT-SRV-ATTR:host"]} is powered off, and confirm on its page that it
              is dead. Until then, a server that may still run there is not evacuated.
            </Notice>
          )}
          <Destination server={server} />
          <CheckField
            name="erase"
            defaultChecked={erase}
            label="Erase its local disks"
            hint="Disks without a replica on the destination are recreated from the image. The former disks and their last backup are kept until you delete them."
          />
        </>
      }
    >
      Starts the server on another host. If its local disks are only on the dead host, it must be disposable,
      or you must erase them. To restore it from a backup instead, replace the host.{" "}
      {replicated && "This server has a current replica."}
    </ActionDialog>
  );
}
