import { useState } from "react";
import { api } from "../../api/client";
import { FormDialog, Loaded, SelectField, TextField, useDryRun, type FormValues } from "../../components";
import { optionsOf, together, type ApiObject } from "../../components/objects";
import { isBootable, leastDisk, useImages } from "../images/image";
import { useSnapshots, useVolumeTypeOptions, volumesUrl } from "./volume";

const sources = [
  { value: "blank", label: "Blank" },
  { value: "image", label: "Image" },
  { value: "snapshot", label: "Snapshot" },
];

function volumeOf(v: FormValues) {
  return {
    size: v.number("size"),
    volume_type: v.optional("type"),
    imageRef: v.optional("image"),
    snapshot_id: v.optional("snapshot"),
  };
}

export function CreateVolumeDialog({ imageId, snapshotId }: { imageId?: string; snapshotId?: string }) {
  const [source, setSource] = useState(imageId ? "image" : snapshotId ? "snapshot" : "blank");
  const [chosenId, setChosenId] = useState(imageId ?? snapshotId ?? "");
  const query = together(useVolumeTypeOptions(), useImages(), useSnapshots());
  const [volume, setVolume] = useState<ReturnType<typeof volumeOf>>();
  const [, images = [], snapshots = []] = query.data ?? [];
  const choices =
    source === "image"
      ? images.filter(isBootable).map((image) => ({ ...image, size: leastDisk(image) }))
      : snapshots.filter((snapshot) => snapshot.status === "available");
  const least = choices.find(({ id }) => id === chosenId)?.size ?? 1;
  // The field itself refuses a smaller size.
  const { refusal } = useDryRun((volume?.size ?? 0) >= least && { path: volumesUrl, body: { volume } });
  return (
    <FormDialog
      title="Create volume"
      submitLabel="Create"
      success="The volume is being created."
      // Other fields follow a new source only when the form is drawn again.
      onChange={(v) => setTimeout(() => setVolume(volumeOf(v.again())))}
      onSubmit={(v) => api.post(volumesUrl, { volume: { name: v.text("name"), ...volumeOf(v) } })}
      disabled={!query.data || refusal}
    >
      <TextField label="Name" name="name" required />
      <SelectField
        label="Source"
        options={sources}
        value={source}
        onChange={({ target }) => {
          setSource(target.value);
          setChosenId("");
        }}
      />
      <Loaded query={query}>
        {([types]) => (
          <>
            {source !== "blank" && (
              <SelectField
                label={source === "image" ? "Image" : "Snapshot"}
                name={source}
                required
                options={[
                  { value: "", label: choices.length ? "Choose…" : "None is available" },
                  ...optionsOf<ApiObject>(choices),
                ]}
                value={chosenId}
                onChange={({ target }) => setChosenId(target.value)}
              />
            )}
            <TextField
              label="Size (GiB)"
              name="size"
              type="number"
              required
              min={least}
              defaultValue={chosenId ? least : 10}
              hint={least > 1 && `At least ${least} GiB.`}
            />
            <SelectField
              label="Type"
              name="type"
              options={[
                { value: "", label: source === "snapshot" ? "Same as the snapshot" : "Default" },
                ...types,
              ]}
              hint="A local volume is a file on its server's host. A shared volume needs the cluster's shared directory."
            />
          </>
        )}
      </Loaded>
    </FormDialog>
  );
}
