// The dialogs of the lifecycle actions.

import { useState, type ReactNode } from "react";
import { api } from "../../api/client";
import { FormDialog, TextField, useDryRun, type FormValues } from "../../components";
import { nameOf } from "../../format";
import { ChoiceField } from "./ChoiceField";
import { bootable, loadImages, optionsOf, whyTooSmall, type Image } from "./choices";
import { DeleteDialog } from "./DeleteDialog";
import { act, actionOn, pauseWarning, serverPath, type Server } from "./server";

interface Props {
  server: Server;
}

/** The API accepts most actions before the host has carried them out. */
export function requested(verb: string, server: Pick<Server, "id" | "name">): string {
  return `${verb} requested for ${nameOf(server)}.`;
}

interface ActionDialogProps {
  server: Pick<Server, "id" | "name">;
  verb: string;
  danger?: boolean;
  disabled?: ReactNode;
  onChange?: (values: FormValues) => void;
  onSubmit: (values: FormValues) => Promise<unknown>;
  /** What the action does. */
  children: ReactNode;
  fields?: ReactNode;
}

export function ActionDialog({ server, verb, children, fields, ...form }: ActionDialogProps) {
  return (
    <FormDialog
      title={`${verb}: ${nameOf(server)}`}
      submitLabel={verb}
      success={requested(verb, server)}
      {...form}
    >
      <p>{children}</p>
      {fields}
    </FormDialog>
  );
}

export function Rename({ server }: Props) {
  const save = async (v: FormValues) => {
    const changes = v.edits({ name: v.text("name") });
    if (changes) await api.put(serverPath(server.id), { server: changes });
  };
  return (
    <FormDialog title="Rename server" submitLabel="Save" onSubmit={save}>
      <TextField
        label="Name"
        name="name"
        defaultValue={server.name}
        hint="The guest's host name does not change."
        required
        maxLength={255}
      />
    </FormDialog>
  );
}

export function Lock({ server }: Props) {
  return (
    <ActionDialog
      server={server}
      verb="Lock"
      onSubmit={(v) => act(server, { lock: { locked_reason: v.optional("reason") } })}
      fields={<TextField label="Reason" name="reason" hint="Optional." maxLength={255} />}
    >
      Until it is unlocked, only administrators can stop or change it, and nobody can delete or rebuild it.
    </ActionDialog>
  );
}

export function SaveAsImage({ server }: Props) {
  const name = `${server.name}-${new Date().toISOString().slice(0, 10)}`;
  return (
    <ActionDialog
      server={server}
      verb="Save as image"
      onSubmit={(v) => act(server, { createImage: { name: v.text("name") } })}
      fields={<TextField label="Image name" name="name" defaultValue={name} required maxLength={255} />}
    >
      Saves {server.image ? "its root disk" : "a snapshot of each of its volumes"} as an image, from which you
      can create servers. It is listed under Images. {pauseWarning(server)}
    </ActionDialog>
  );
}

/** With mustFit, the image replaces the server's system, and one that needs a larger server is disabled. */
function ImageField({ server, optional, mustFit }: Props & { optional?: string; mustFit?: boolean }) {
  const obstacle = (image?: Image) => (mustFit && whyTooSmall(server.flavor, image, !!server.image)) || "";
  const load = async () => {
    const images = bootable(await loadImages(), server.tenant_id);
    return optionsOf(images, obstacle).map((option, i) => ({ ...option, disabled: !!obstacle(images[i]) }));
  };
  return (
    <ChoiceField label="Image" name="image" load={load} optional={optional} empty="There is no image." />
  );
}

export function Rescue({ server }: Props) {
  return (
    <ActionDialog
      server={server}
      verb="Rescue"
      onSubmit={(v) => act(server, { rescue: { rescue_image_ref: v.optional("image") } })}
      fields={<ImageField server={server} optional={server.image ? "The server's own image" : undefined} />}
    >
      Restarts the server from an image, with its own disk attached as a second disk, so that you can repair
      it.
    </ActionDialog>
  );
}

export function Rebuild({ server }: Props) {
  // Before microversion 2.93, a rebuild leaves a boot volume as it is.
  const version = { "OpenStack-API-Version": "compute 2.93" };
  const [imageRef, setImageRef] = useState("");
  const { refusal } = useDryRun(!!imageRef && actionOn(server, { rebuild: { imageRef } }));
  return (
    <ActionDialog
      server={server}
      verb="Rebuild"
      danger
      disabled={refusal}
      onChange={(v) => setImageRef(v.raw("image"))}
      onSubmit={(v) => act(server, { rebuild: { imageRef: v.raw("image") } }, version)}
      fields={<ImageField server={server} mustFit />}
    >
      Everything on its {server.image ? "local disks" : "boot volume"} is erased and replaced by the image.
      Its addresses and other volumes stay.
    </ActionDialog>
  );
}

export const Delete = ({ server }: Props) => <DeleteDialog servers={[server]} />;

export const Erase = ({ server }: Props) => <DeleteDialog erase servers={[server]} />;
