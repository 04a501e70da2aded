// What OpenID Connect providers and directories share: their menu, and the mappings from groups to roles.

import type { ReactNode } from "react";
import { api, identity } from "../../api/client";
import { poll, useList } from "../../api/query";
import type { Named } from "../../auth/session";
import {
  confirmDelete,
  FormDialog,
  Loaded,
  openDialog,
  perform,
  SelectField,
  Table,
  TextField,
  toast,
} from "../../components";
import { printable } from "../../format";

interface Mapping {
  group: string;
  project: string;
  role: string;
}

export interface Provider {
  id: string;
  revision: number;
  display_name: string;
  enabled: boolean;
  ca_certificate: string;
  mappings: (Mapping & { project_name: string; role_name: string })[];
  users: number;
}

export interface ProviderKind {
  path: string;
  /** The key of one provider in JSON. */
  key: "provider" | "directory";
  noun: string;
  groupHint: string;
}

export const pathOf = (kind: ProviderKind, id: string) => `${kind.path}/${encodeURIComponent(id)}`;

/** Changes a provider, and shows a directory's warnings about mappings that match no group. */
export async function update(kind: ProviderKind, id: string, fields: object | undefined) {
  if (!fields) return;
  const body = { [kind.key]: fields };
  const { directory } = await api.patch<{ directory?: { warnings?: string[] } }>(pathOf(kind, id), body);
  if (directory?.warnings?.length) toast(printable(directory.warnings.join(" ")), "bad");
}

export const words = (text: string) => text.split(/[\s,]+/).filter(Boolean);

/** Changes the current mappings. The revision keeps another administrator's change from being lost. */
async function changeMappings(kind: ProviderKind, id: string, change: (mappings: Mapping[]) => Mapping[]) {
  const provider = (await api.get<Record<ProviderKind["key"], Provider>>(pathOf(kind, id)))[kind.key];
  const mappings = provider.mappings.map(({ group, project, role }) => ({ group, project, role }));
  await update(kind, id, { revision: provider.revision, mappings: change(mappings) });
}

function MappingDialog({ kind, provider }: { kind: ProviderKind; provider: Provider }) {
  const projects = useList<Named>(`${identity}/projects`, "projects", { every: poll.never });
  const roles = useList<Named>(`${identity}/roles`, "roles", { every: poll.never });
  const options = (items: Named[]) => items.map(({ id, name }) => ({ value: id, label: printable(name) }));
  return (
    <FormDialog
      title={`Map a group of ${provider.display_name}`}
      submitLabel="Map group"
      success="Mapped the group."
      disabled={!projects.data || !roles.data}
      onSubmit={(values) =>
        changeMappings(kind, provider.id, (mappings) => [
          ...mappings,
          { group: values.text("group"), project: values.text("project"), role: values.text("role") },
        ])
      }
    >
      <TextField label="Group" name="group" required hint={kind.groupHint} />
      <Loaded query={projects}>
        {(all) => (
          <SelectField
            label="Project"
            name="project"
            required
            options={[{ value: "", label: "Choose a project" }, ...options(all)]}
          />
        )}
      </Loaded>
      <Loaded query={roles}>
        {(all) => (
          <SelectField
            label="Role"
            name="role"
            options={options(all)}
            defaultValue={all.find((role) => role.name === "member")?.id}
            hint="The role admin, on any project, administers the whole cloud."
          />
        )}
      </Loaded>
    </FormDialog>
  );
}

function confirmDisable(kind: ProviderKind, provider: Provider) {
  openDialog(
    <FormDialog
      title={`Disable ${kind.noun}`}
      submitLabel="Disable"
      danger
      success={`Disabled the ${kind.key}.`}
      onSubmit={() => update(kind, provider.id, { enabled: false })}
    >
      <p>
        Disable <strong>{provider.display_name}</strong>? Its users are logged out, and their application
        credentials stop working.
      </p>
    </FormDialog>,
  );
}

export function providerActions(kind: ProviderKind, provider: Provider, editDialog: ReactNode) {
  const consequence = "Its users are deleted with their key pairs and application credentials. Servers stay.";
  return [
    { label: "Map a group", run: () => openDialog(<MappingDialog kind={kind} provider={provider} />) },
    { label: "Edit", run: () => openDialog(editDialog) },
    provider.enabled
      ? { label: "Disable", run: () => confirmDisable(kind, provider) }
      : {
          label: "Enable",
          run: () => perform(() => update(kind, provider.id, { enabled: true }), `Enabled the ${kind.key}.`),
        },
    {
      label: "Delete",
      danger: true,
      run: () =>
        confirmDelete(kind.noun, provider.id, () => api.delete(pathOf(kind, provider.id)), consequence),
    },
  ];
}

export function Mappings({ kind, providers }: { kind: ProviderKind; providers: Provider[] }) {
  const rows = providers.flatMap((provider) =>
    provider.mappings.map((mapping) => ({
      ...mapping,
      provider,
      id: JSON.stringify([provider.id, mapping.group, mapping.project, mapping.role]),
      name: `${mapping.group} as ${mapping.role_name} in ${mapping.project_name}`,
    })),
  );
  const remove = (row: (typeof rows)[number]) =>
    changeMappings(kind, row.provider.id, (mappings) =>
      mappings.filter((m) => m.group !== row.group || m.project !== row.project || m.role !== row.role),
    );
  return (
    <Table
      label="Group mappings"
      rows={rows}
      empty={`No group is mapped, so nobody can log in. Choose “Map a group” in a ${kind.key}'s menu.`}
      columns={[
        { title: "Group", cell: (row) => printable(row.group) },
        {
          title: kind.key === "provider" ? "Provider" : "Directory",
          cell: (row) => row.provider.id,
          optional: true,
        },
        { title: "Project", cell: (row) => printable(row.project_name) },
        { title: "Role", cell: (row) => printable(row.role_name) },
      ]}
      actions={(row) => [
        {
          label: "Delete",
          danger: true,
          run: () =>
            confirmDelete("mapping", row.name, () => remove(row), "The group's users lose the role at once."),
        },
      ]}
    />
  );
}
