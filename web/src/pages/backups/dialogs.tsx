import { useState } from "react";
import { useNavigate } from "react-router";
import { api } from "../../api/client";
import type { Reply } from "../../api/schemas";
import { useSession } from "../../auth/session";
import { CheckField, FieldGroup, FormDialog, SelectField, TextField, toast } from "../../components";
import type { ApiObject } from "../../components/objects";
import { count, nameOf, parseTime } from "../../format";
import { PoolField } from "../pools/pool";
import { pauseWarning } from "../servers/server";
import { backupsUrl, useHasTarget, type Backup } from "./backup";
import { ExcludeField, ServerField, TargetField, VolumeField } from "./fields";
import { ProtectionField, protectionOf } from "./protection";

/** Backs up the given server or volume, or asks what to back up. */
export function BackUpDialog({ server, volume }: { server?: ApiObject; volume?: ApiObject }) {
  const { isAdmin } = useSession();
  const source = server ?? volume;
  const [kind, setKind] = useState(volume ? "volume" : "server");
  const [serverId, setServerId] = useState(server?.id);
  const [exclude, setExclude] = useState<string[]>([]);
  const chooseSource = (of: string, id?: string) => {
    setKind(of);
    setServerId(id);
    setExclude([]);
  };
  return (
    <FormDialog
      title={source ? `Back up ${nameOf(source)}` : "Create backup"}
      submitLabel="Back up"
      disabled={!useHasTarget()}
      success="The backup has begun. Its progress is shown under Backups."
      onSubmit={(v) =>
        api.post(backupsUrl, {
          backup: {
            [kind]: kind === "cluster" || (source?.id ?? v.text(kind)),
            name: v.optional("name"),
            target: v.optional("target"),
            protect_seconds: protectionOf(v),
            exclude,
          },
        })
      }
    >
      {!source && (
        <SelectField
          label="Of"
          value={kind}
          onChange={({ target }) => chooseSource(target.value)}
          options={[
            { value: "server", label: "A server with all its disks" },
            { value: "volume", label: "A volume" },
            ...(isAdmin ? [{ value: "cluster", label: "The cluster's state" }] : []),
          ]}
        />
      )}
      {!source && kind === "server" && <ServerField onChange={(id) => chooseSource(kind, id)} />}
      {!source && kind === "volume" && <VolumeField />}
      <TextField label="Name" name="name" />
      <TargetField />
      <ProtectionField />
      {serverId && <ExcludeField server={serverId} value={exclude} onChange={setExclude} />}
      {kind === "server" && (
        <p>{pauseWarning(source) || "The guest keeps running."} All its disks are saved as of one moment.</p>
      )}
    </FormDialog>
  );
}

export async function startRestore(backup: string, request: object) {
  const url = `${backupsUrl}/${backup}/restore`;
  const { restore } = await api.post<Reply<"postBackupsByBackupRestore">>(url, { restore: request });
  if (restore.warning) toast(restore.warning, "bad");
  return restore;
}

export const restoreExplanation =
  "It gets the saved size and networks, and the saved addresses where they are free.";

export const takePlaceExplanation =
  "The new server gets the lost one's name, addresses, floating IPs, settings and backups. The lost one keeps its disks, and stays off until you delete it.";

/**
 * Restores a backup as a new server or volume, or in place of the one that was saved. On the page of a
 * server that has inherited the backup, that server is the one to replace.
 */
export function RestoreDialog({ backup, of }: { backup: Backup; of?: Backup["source"] }) {
  const navigate = useNavigate();
  const restore = async (request: object) => {
    const { server_id: server, volume_id: volume } = await startRestore(backup.id, request);
    await navigate(server ? `/servers/${server}` : `/volumes/${volume}`);
  };
  const [how, setHow] = useState<"new" | "take_place" | "replace">("new");
  const [instant, setInstant] = useState(false);
  const replace = how === "replace";
  const source = nameOf(of ?? backup.source);
  const heir = of?.id === backup.source.id ? undefined : of?.id;
  return (
    <FormDialog
      title={`Restore: ${source}`}
      submitLabel={replace ? `Replace the ${backup.kind}` : "Restore"}
      success="The restore has begun."
      danger={replace}
      onSubmit={(v) =>
        restore({
          ...(how === "new"
            ? { name: v.text("name") }
            : { [how]: true, [replace ? "server" : "lost_server"]: heir }),
          pool: v.optional("pool"),
          instant: instant || undefined,
        })
      }
    >
      <FieldGroup label={`The backup of ${parseTime(backup.created).toLocaleString()}`}>
        <CheckField
          type="radio"
          name="how"
          label={`As a new ${backup.kind}`}
          checked={how === "new"}
          onChange={() => setHow("new")}
          hint={backup.kind === "server" && restoreExplanation}
        />
        {backup.kind === "server" && (
          <CheckField
            type="radio"
            name="how"
            label="Take its place"
            checked={how === "take_place"}
            onChange={() => setHow("take_place")}
            hint={`For a server that is deleted, stopped, or on a host that is confirmed dead. ${takePlaceExplanation}`}
          />
        )}
        <CheckField
          type="radio"
          name="how"
          label="In place"
          checked={replace}
          onChange={() => setHow("replace")}
          hint={`Replaces the data of ${source}. Everything that was written since the backup is lost${backup.kind === "server" ? ", and a running guest is restarted" : ""}.`}
        />
      </FieldGroup>
      {backup.excluded.length > 0 && (
        <p>
          The backup excludes {count(backup.excluded.length, "disk")}. A new server lacks excluded volumes,
          and a restore in place leaves them as they are.
        </p>
      )}
      {how === "new" && <TextField label="Name" name="name" required defaultValue={`${source}-restored`} />}
      {!replace && <PoolField optional="As the original" />}
      {backup.kind === "server" && (
        <CheckField
          label="Start at once"
          name="instant"
          checked={instant}
          onChange={({ target }) => setInstant(target.checked)}
          hint="The server runs from the backup, and is slower, until its disks are written."
        />
      )}
    </FormDialog>
  );
}
