import { api } from "../../../api/client";
import { CheckField, FormDialog, Loaded, SelectField, TextField, type FormValues } from "../../../components";
import { nameOf } from "../../../format";
import { useVolumes, useVolumeTypeOptions } from "../../volumes/volume";
import { serverPath, type Server } from "../server";

function addDisk(server: Server, v: FormValues) {
  const volume = { name: v.text("name"), size: v.number("size"), volume_type: v.optional("type") };
  return api.post(`${serverPath(server.id)}/os-volume_attachments`, {
    volumeAttachment: { "kilonova:volume": volume, delete_on_termination: v.checked("delete") },
  });
}

/** Creates a volume and attaches it. */
export function AddDiskDialog({ server }: { server: Server }) {
  const taken = new Set(useVolumes().data?.map(({ name }) => name));
  let number = server["os-extended-volumes:volumes_attached"].length + (server.image ? 2 : 1);
  while (taken.has(`${nameOf(server)}-disk-${number}`)) number++;
  return (
    <FormDialog
      title={`Add a disk: ${nameOf(server)}`}
      submitLabel="Add disk"
      success={`Attaching a new volume to ${nameOf(server)}.`}
      onSubmit={(v) => addDisk(server, v)}
    >
      <TextField label="Size (GiB)" name="size" type="number" min={1} defaultValue={10} required />
      <TextField
        key={number}
        label="Name"
        name="name"
        defaultValue={`${nameOf(server)}-disk-${number}`}
        required
      />
      <Loaded query={useVolumeTypeOptions()}>
        {(types) => (
          <SelectField label="Type" name="type" options={[{ value: "", label: "Default" }, ...types]} />
        )}
      </Loaded>
      <CheckField label="Delete the volume with the server" name="delete" />
    </FormDialog>
  );
}
