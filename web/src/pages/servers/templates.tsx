// Whole servers that are saved, and from which new ones are created.

import { useNavigate } from "react-router";
import { api, cluster, image } from "../../api/client";
import type { Schemas } from "../../api/schemas";
import { useSession } from "../../auth/session";
import { confirmDelete, FormDialog, TextField, useDryRun, type FormValues } from "../../components";
import { bytes, count, MiB, nameOf } from "../../format";
import { explicit } from "./metadataKeys";
import { act, actionOn, type Server } from "./server";

export type Template = Schemas["Template"];

export const templatesUrl = `${cluster}/templates`;

export const sizeOfTemplate = (t: Template) =>
  `${count(t.vcpus, "vCPU")}, ${bytes(t.memory_mib * MiB)} memory`;

export const disksOfTemplate = (t: Template) =>
  [t.root_gib, ...t.volumes_gib]
    .filter(Boolean)
    .map((size) => `${size} GiB`)
    .join(", ");

export const nicsOfTemplate = (t: Template) =>
  t.nics.map(({ network, security_groups: groups }) => {
    const names = groups.map((name) => nameOf({ id: "", name })).join(", ");
    return nameOf(network) + (names && ` (${names})`);
  });

export function deleteTemplate(template: Pick<Template, "id" | "name">): void {
  confirmDelete(
    "template",
    nameOf(template),
    () => api.delete(`${image}/images/${template.id}${explicit}`),
    "Its image and its snapshots are erased. Servers that were created from it are not affected.",
  );
}

export function SaveAsTemplate({ server }: { server: Server }) {
  const navigate = useNavigate();
  const { project } = useSession();
  const volumes = server["os-extended-volumes:volumes_attached"].length;
  const { refusal } = useDryRun(actionOn(server, { createTemplate: { name: "template" } }));
  const save = async (v: FormValues, isOpen: () => boolean) => {
    await act(server, { createTemplate: { name: v.text("name"), description: v.text("description") } });
    if (isOpen() && server.tenant_id === project.id) await navigate("/templates");
  };
  return (
    <FormDialog
      title={`Save as template: ${nameOf(server)}`}
      submitLabel="Save as template"
      success={`Saving ${nameOf(server)} as a template.`}
      disabled={refusal}
      onSubmit={save}
    >
      <p>
        Saves its {volumes > 0 ? "root disk and volumes" : "root disk"}, size, hardware settings, networks and
        security groups. The server stays as it is. Everything on the disks is copied to each new server, so
        first remove what must be unique or secret.
      </p>
      <TextField label="Name" name="name" defaultValue={`${server.name}-template`} required maxLength={255} />
      <TextField label="Description" name="description" maxLength={255} />
    </FormDialog>
  );
}
