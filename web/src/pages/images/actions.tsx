import { useNavigate } from "react-router";
import { api, compute, withQuery } from "../../api/client";
import { poll, useList } from "../../api/query";
import { useSession, type Named } from "../../auth/session";
import {
  Affected,
  CheckField,
  FormDialog,
  Loaded,
  openDialog,
  TextField,
  type Actions,
  type FormValues,
} from "../../components";
import { keyValueChanges, KeyValueField } from "../../components/keyValues";
import { useDeleteAction } from "../../components/objects";
import { useMayChange } from "../../components/projectScope";
import { count, nameOf } from "../../format";
import { listNames } from "../servers/bulk";
import { useLoad } from "../servers/choices";
import { loadAll } from "../servers/listed";
import { CreateVolumeDialog } from "../volumes/CreateVolumeDialog";
import { LoginUserField, VisibilityField } from "./addDialogs";
import { imagesUrl, isBootable, propertiesOf, type Image } from "./image";

export function useImageActions(): (image: Image) => Actions {
  const { canWrite } = useSession();
  const mayChange = useMayChange();
  const navigate = useNavigate();
  const deleteAction = useDeleteAction("image", "images");
  return (image) => [
    canWrite &&
      isBootable(image) && {
        label: "Create server",
        run: () => void navigate(`/servers/new?image=${image.id}`),
      },
    canWrite &&
      isBootable(image) && {
        label: "Create volume",
        run: () => openDialog(<CreateVolumeDialog imageId={image.id} />),
      },
    mayChange(image.owner) && { label: "Edit", run: () => openDialog(<EditDialog image={image} />) },
    mayChange(image.owner) && {
      ...deleteAction(
        `${imagesUrl}/${image.id}`,
        image,
        <>
          <Users image={image} />
          {image.disk_format === "iso" && <InDrives image={image} />}
        </>,
      ),
      disabled: image.protected && "The image is protected.",
    },
  ];
}

function Users({ image }: { image: Image }) {
  const query = { image: image.id, all_tenants: useSession().isAdmin ? "true" : undefined };
  return (
    <Loaded query={useList<Named>(withQuery(`${compute}/servers`, query), "servers", { every: poll.never })}>
      {(servers) => (
        <Affected items={servers.length > 0 ? [listNames(servers)] : []}>
          It is used by {count(servers.length, "server")}. A server keeps running, but needs another image for
          a rescue or a rebuild:
        </Affected>
      )}
    </Loaded>
  );
}

function InDrives({ image }: { image: Image }) {
  const filters = { cd: image.id, all_projects: useSession().isAdmin ? "true" : undefined };
  return (
    <Loaded query={useLoad(["with-cd", image.id], () => loadAll(filters))}>
      {(servers) => (
        <Affected items={servers.map(nameOf)}>
          These servers have it in a CD drive. They keep it until it is ejected, and then cannot insert it
          again:
        </Affected>
      )}
    </Loaded>
  );
}

/** Returns the JSON patch for the fields that the user has changed. */
function patchFrom(v: FormValues, image: Image) {
  const { set, removed } = keyValueChanges(v.raw("properties"), propertiesOf(image));
  const texts = v.edits({ name: v.text("name"), description: v.text("description") });
  const fields: [keyof Image, string | number | boolean][] = [
    ["visibility", v.text("visibility")],
    ["min_disk", v.number("disk") ?? 0],
    ["min_ram", v.number("ram") ?? 0],
    ["protected", v.checked("protected")],
  ];
  const changed = fields.filter(([key, value]) => value !== (image[key] ?? ""));
  if (v.edited("user")) changed.push(["os_admin_user", v.text("user")]);
  const pointer = (key: string) => `/${key.replaceAll("~", "~0").replaceAll("/", "~1")}`;
  return [
    ...removed.map((key) => ({ op: "remove", path: pointer(key) })),
    ...[...set, ...Object.entries(texts ?? {}), ...changed].map(([key, value]) => ({
      op: "add",
      path: pointer(key),
      value,
    })),
  ];
}

function EditDialog({ image }: { image: Image }) {
  const headers = { "Content-Type": "application/openstack-images-v2.1-json-patch" };
  return (
    <FormDialog
      title="Edit image"
      submitLabel="Save"
      onSubmit={(v) => api.patch(`${imagesUrl}/${image.id}`, patchFrom(v, image), headers)}
    >
      <TextField label="Name" name="name" defaultValue={image.name ?? ""} required />
      <TextField label="Description" name="description" defaultValue={image.description} />
      <VisibilityField current={image.visibility} />
      <LoginUserField current={image.os_admin_user} />
      <div className="field-row">
        <TextField
          label="Minimum disk (GiB)"
          name="disk"
          type="number"
          min={0}
          defaultValue={image.min_disk}
        />
        <TextField
          label="Minimum memory (MiB)"
          name="ram"
          type="number"
          min={0}
          defaultValue={image.min_ram}
        />
      </div>
      <KeyValueField
        label="Properties"
        name="properties"
        values={propertiesOf(image)}
        hint="One key=value on each line, such as hw_firmware_type=uefi."
      />
      <CheckField label="Protect from deletion" name="protected" defaultChecked={image.protected} />
    </FormDialog>
  );
}
