import { api, compute } from "../../api/client";
import { useSession } from "../../auth/session";
import { FormDialog, Loaded, openDialog, SelectField, TextField, type Actions } from "../../components";
import { editAction, lookUp, optionsOf, useDeleteAction } from "../../components/objects";
import { nameOf } from "../../format";
import { BackUpDialog } from "../backups/dialogs";
import { useKnownServers, useServerNames } from "../compute/lists";
import { MoveDialog } from "../pools/moves";
import { useWhyNoMove } from "../pools/pool";
import { BlockedRollbacks } from "./BlockedRollbacks";
import { snapshotsUrl, volumesUrl, whyNoDetach, type Volume } from "./volume";

export function useVolumeActions(): (volume: Volume) => Actions {
  const { canWrite } = useSession();
  const deleteAction = useDeleteAction("volume", "volumes");
  const noMove = useWhyNoMove();
  return (volume) => {
    if (!canWrite) return [];
    const url = `${volumesUrl}/${volume.id}`;
    const attached = volume.attachments.length > 0;
    const disabled =
      !["available", "in-use"].includes(volume.status) && `The volume's status is ${volume.status}.`;
    return [
      (!attached || volume.multiattach) && {
        label: "Attach",
        disabled,
        run: () => openDialog(<AttachDialog volume={volume} />),
      },
      attached && {
        label: "Detach",
        disabled: disabled || whyNoDetach(volume),
        run: () => openDialog(<DetachDialog volume={volume} />),
      },
      { label: "Extend", disabled, run: () => openDialog(<ExtendDialog volume={volume} />) },
      { label: "Move", disabled: disabled || noMove, run: () => openDialog(<MoveDialog volume={volume} />) },
      { label: "Take snapshot", disabled, run: () => openDialog(<SnapshotDialog volume={volume} />) },
      { label: "Back up", disabled, run: () => openDialog(<BackUpDialog volume={volume} />) },
      editAction("volume", "volume", url, volume),
      {
        ...deleteAction(url, volume, "Its data cannot be recovered."),
        disabled: whyNoDetach(volume) || (attached && "Detach the volume first."),
      },
    ];
  };
}

function AttachDialog({ volume }: { volume: Volume }) {
  const servers = useServerNames();
  const isAttached = (id: string) => volume.attachments.some((a) => a.server_id === id);
  return (
    <FormDialog
      title={`Attach ${nameOf(volume)}`}
      submitLabel="Attach"
      success="The volume is being attached."
      disabled={!servers.data}
      onSubmit={(v) =>
        api.post(`${compute}/servers/${v.text("server")}/os-volume_attachments`, {
          volumeAttachment: { volumeId: volume.id },
        })
      }
    >
      <Loaded query={servers}>
        {(all) => (
          <SelectField
            label="Server"
            name="server"
            required
            options={[
              { value: "", label: all.length ? "Choose…" : "The project has no servers" },
              ...optionsOf(all.filter(({ id }) => !isAttached(id))),
            ]}
            hint="A local volume that is on another host is copied to the server's host first."
          />
        )}
      </Loaded>
    </FormDialog>
  );
}

function DetachDialog({ volume }: { volume: Volume }) {
  const servers = useKnownServers();
  return (
    <FormDialog
      title={`Detach ${nameOf(volume)}`}
      submitLabel="Detach"
      success="The volume is being detached."
      danger
      onSubmit={(v) =>
        api.delete(`${compute}/servers/${v.text("server")}/os-volume_attachments/${volume.id}`)
      }
    >
      <p>Unmount the volume in the guest first, or data that it has not written yet is lost.</p>
      <SelectField
        label="Server"
        name="server"
        options={optionsOf(volume.attachments.map((a) => lookUp(servers, a.server_id)))}
      />
      {volume.attachments.map(
        ({ server_id: id }) => id && <BlockedRollbacks key={id} server={id} volume={volume.id} />,
      )}
    </FormDialog>
  );
}

export function ExtendDialog({ volume }: { volume: Volume }) {
  return (
    <FormDialog
      title={`Extend ${nameOf(volume)}`}
      submitLabel="Extend"
      success="The volume is being extended."
      onSubmit={(v) =>
        api.post(`${volumesUrl}/${volume.id}/action`, { "os-extend": { new_size: v.number("size") } })
      }
    >
      <TextField
        label="New size (GiB)"
        name="size"
        type="number"
        required
        min={volume.size + 1}
        hint={`The volume has ${volume.size} GiB, and cannot shrink. Afterwards, grow the file system in the guest.`}
      />
    </FormDialog>
  );
}

export function SnapshotDialog({ volume }: { volume: Volume }) {
  const today = new Date().toLocaleDateString("sv"); // This locale writes dates as ISO 8601 does.
  return (
    <FormDialog
      title={`Take a snapshot of ${nameOf(volume)}`}
      submitLabel="Take snapshot"
      success="The snapshot is being taken."
      onSubmit={(v) =>
        api.post(snapshotsUrl, {
          snapshot: {
            volume_id: volume.id,
            name: v.text("name"),
            description: v.optional("description"),
            force: true,
          },
        })
      }
    >
      {volume.attachments.length > 0 && (
        <p>
          The volume is attached. Data that the guest has not written yet may be missing from the snapshot.
        </p>
      )}
      <TextField label="Name" name="name" required defaultValue={`${nameOf(volume)}-${today}`} />
      <TextField label="Description" name="description" />
    </FormDialog>
  );
}
