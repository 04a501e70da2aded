import { Disc3 } from "lucide-react";
import { Link } from "react-router";
import { poll, useList } from "../../../api/query";
import { useSession } from "../../../auth/session";
import { FormDialog, Loaded, Menu, openDialog, Section, SelectField, Table } from "../../../components";
import { confirmAction, DialogButton } from "../../../components/objects";
import { nameOf } from "../../../format";
import { bootable, isInstaller, loadImages, optionsOf, useLoad } from "../choices";
import { LinkTo } from "../display";
import { act, serverPath, type Server } from "../server";

interface Drive {
  drive: number;
  device: string;
  image_id: string | null;
}

const mostDrives = 2;

export const missingImage = "An image that was deleted or is not shared";

const useImages = () => useLoad(["images"], loadImages, poll.slow);

function InsertDialog({ server, drive }: { server: Server; drive?: number }) {
  const query = useImages();
  const isos = bootable(query.data ?? [], server.tenant_id).filter(isInstaller);
  return (
    <FormDialog
      title={`Insert a CD: ${nameOf(server)}`}
      submitLabel="Insert"
      disabled={isos.length === 0}
      onSubmit={(v) => act(server, { insertMedium: { imageRef: v.raw("image"), drive } })}
    >
      <Loaded query={query}>
        {() => (
          <SelectField
            label="ISO image"
            name="image"
            options={optionsOf(isos)}
            hint={isos.length === 0 && <Link to="/images">There is no ISO image. Upload one first.</Link>}
          />
        )}
      </Loaded>
    </FormDialog>
  );
}

function useDrives(server: Server | false) {
  return useList<Drive>(server && `${serverPath(server.id)}/cdrom-drives`, "cdrom_drives", {
    every: poll.fast,
  });
}

function eject(server: Server, { drive }: Drive) {
  return confirmAction(
    "Eject",
    `Eject drive ${drive}`,
    "The CD is removed even if the guest is reading it.",
    () => act(server, { ejectMedium: { drive } }),
  );
}

/** Inserts, changes and ejects CDs from a console. */
export function CdButton({ server }: { server: Server }) {
  const drives = useDrives(useSession().canWrite && server).data;
  if (!drives) return null;
  if (!drives.some((d) => d.image_id)) {
    return (
      <DialogButton dialog={<InsertDialog server={server} drive={1} />}>
        <Disc3 /> Insert CD
      </DialogButton>
    );
  }
  const insert = (label: string, drive: number) => ({
    label,
    run: () => openDialog(<InsertDialog server={server} drive={drive} />),
  });
  const actions = drives.flatMap((d) => [
    insert(`${d.image_id ? "Change" : "Insert"} CD ${d.drive}`, d.drive),
    !!d.image_id && { ...eject(server, d), label: `Eject CD ${d.drive}` },
  ]);
  return (
    <Menu
      label="CD drives"
      actions={[...actions, drives.length < mostDrives && insert("Add a second CD", mostDrives)]}
    >
      <Disc3 /> CD
    </Menu>
  );
}

export function Drives({ server }: { server: Server }) {
  const { canWrite } = useSession();
  const query = useDrives(server);
  const images = useImages().data;
  const add = query.data && query.data.length < mostDrives && (
    <DialogButton dialog={<InsertDialog server={server} drive={query.data.length + 1} />}>
      {query.data.length === 0 ? "Insert CD" : "Add a second CD"}
    </DialogButton>
  );
  return (
    <Section title="CD drives" actions={add}>
      <Loaded query={query}>
        {(drives) => (
          <Table
            label="CD drives"
            rows={drives.map((d) => ({ ...d, id: String(d.drive), name: `drive ${d.drive}` }))}
            empty="The server gets a drive when you insert a CD."
            actions={(d) => [canWrite && !!d.image_id && eject(server, d)]}
            columns={[
              { title: "Drive", cell: (d) => d.drive },
              {
                title: "CD",
                cell: (d) =>
                  d.image_id ? (
                    <LinkTo area="images" id={d.image_id} among={images} missing={missingImage} />
                  ) : (
                    "Empty"
                  ),
              },
              { title: "Device", optional: true, cell: (d) => <span className="mono">{d.device}</span> },
              canWrite && {
                title: "Change",
                sort: false,
                cell: (d) => (
                  <DialogButton small dialog={<InsertDialog server={server} drive={d.drive} />}>
                    {d.image_id ? "Change CD" : "Insert CD"}
                  </DialogButton>
                ),
              },
            ]}
          />
        )}
      </Loaded>
    </Section>
  );
}
