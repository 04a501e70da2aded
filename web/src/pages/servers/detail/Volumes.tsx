import { Link } from "react-router";
import { api, getAll, volume } from "../../../api/client";
import { poll } from "../../../api/query";
import { switchProject } from "../../../auth/login";
import { useSession } from "../../../auth/session";
import {
  Button,
  CheckField,
  FormDialog,
  Loaded,
  openDialog,
  perform,
  Section,
  Status,
  Table,
} from "../../../components";
import { nameOf, printable } from "../../../format";
import { MoveDialog } from "../../pools/moves";
import { useWhyNoMove } from "../../pools/pool";
import { ExtendDialog } from "../../volumes/actions";
import { BlockedRollbacks } from "../../volumes/BlockedRollbacks";
import { whyNoDetach, withName, type Volume } from "../../volumes/volume";
import { ChoiceField } from "../ChoiceField";
import { loadVolumes, useLoad, volumeOptions } from "../choices";
import { serverPath, type Server } from "../server";
import { AddDiskDialog } from "./AddDiskDialog";

interface Attachment {
  volumeId: string;
  device: string | null;
  delete_on_termination: boolean;
}

async function loadAttached(path: string): Promise<(Volume & Attachment)[]> {
  const attachments = await getAll<Attachment>(path, "volumeAttachments");
  return Promise.all(
    attachments.map(async (attachment) => ({
      ...attachment,
      ...(await api.get<{ volume: Volume }>(`${volume}/volumes/${attachment.volumeId}`)).volume,
    })),
  );
}

const attachmentsPath = (server: Server) => `${serverPath(server.id)}/os-volume_attachments`;

export const useAttached = (server: Server) =>
  useLoad([attachmentsPath(server)], () => loadAttached(attachmentsPath(server)), poll.fast);

export function Volumes({ server }: { server: Server }) {
  const { canWrite, project } = useSession();
  const path = attachmentsPath(server);
  const query = useAttached(server);
  const noMove = useWhyNoMove();

  const loadFree = async () => {
    const all = await loadVolumes(server.tenant_id === project.id ? undefined : server.tenant_id);
    const free = all.filter((v) => v.status === "available" || (v.multiattach && v.status === "in-use"));
    return volumeOptions(free.filter((v) => !query.data?.some(({ id }) => id === v.id)));
  };
  const attach = () =>
    openDialog(
      <FormDialog
        title="Attach volume"
        submitLabel="Attach"
        onSubmit={(v) =>
          api.post(path, {
            volumeAttachment: { volumeId: v.raw("volume"), delete_on_termination: v.checked("delete") },
          })
        }
      >
        <ChoiceField
          label="Volume"
          name="volume"
          load={loadFree}
          empty="No volume is available. Add disk creates one."
        />
        <CheckField label="Delete the volume with the server" name="delete" />
      </FormDialog>,
    );
  const detach = (attached: Volume) =>
    openDialog(
      <FormDialog
        title="Detach volume"
        submitLabel="Detach"
        onSubmit={() => api.delete(`${path}/${attached.id}`)}
      >
        <p>
          Unmount <strong>{nameOf(attached)}</strong> in the guest first, or it may lose data that is not
          written yet.
        </p>
        <BlockedRollbacks server={server.id} volume={attached.id} />
      </FormDialog>,
    );

  const actions = canWrite && (
    <>
      <Button onClick={attach}>Attach volume</Button>
      {server.tenant_id === project.id ? (
        <Button onClick={() => openDialog(<AddDiskDialog server={server} />)}>Add disk</Button>
      ) : (
        // A new volume belongs to the project of the login.
        <Button onClick={() => perform(() => switchProject(server.tenant_id))}>
          Enter its project to add a disk
        </Button>
      )}
    </>
  );

  return (
    <Section title="Attached volumes" actions={actions}>
      <Loaded query={query}>
        {(volumes) => (
          <Table
            label="Attached volumes"
            rows={volumes.map((v) => withName(v, [server]))}
            empty="No volume is attached. A volume is a disk that can outlive the server."
            columns={[
              { title: "Name", cell: (v) => <Link to={`/volumes/${v.id}`}>{nameOf(v)}</Link> },
              { title: "Status", cell: (v) => <Status value={v.status} /> },
              { title: "Size", numeric: true, cell: (v) => `${v.size} GiB` },
              { title: "Device", optional: true, cell: (v) => <span className="mono">{v.device}</span> },
              { title: "Type", optional: true, cell: (v) => printable(v.volume_type) },
              {
                title: "Deleted with server",
                optional: true,
                cell: (v) => (v.delete_on_termination ? "Yes" : "No"),
              },
            ]}
            actions={(v) => [
              canWrite && { label: "Extend", run: () => openDialog(<ExtendDialog volume={v} />) },
              canWrite && {
                label: "Move",
                disabled: noMove,
                run: () => openDialog(<MoveDialog volume={v} />),
              },
              canWrite && { label: "Detach", danger: true, disabled: whyNoDetach(v), run: () => detach(v) },
            ]}
          />
        )}
      </Loaded>
    </Section>
  );
}
