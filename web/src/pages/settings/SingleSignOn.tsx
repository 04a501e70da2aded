// The OpenID Connect providers, and the mappings from their groups to roles.

import { useState } from "react";
import { api, identity } from "../../api/client";
import { poll, useList } from "../../api/query";
import type { Named } from "../../auth/session";
import { redirectUriOf } from "../../auth/sso";
import {
  Button,
  CheckField,
  confirmDelete,
  CopyBlock,
  FormDialog,
  Loaded,
  openDialog,
  perform,
  Section,
  SelectField,
  Status,
  Table,
  TextAreaField,
  TextField,
  type FormValues,
} from "../../components";
import { printable } from "../../format";

interface Mapping {
  group: string;
  project: string;
  role: string;
}

interface Provider {
  id: string;
  revision: number;
  display_name: string;
  enabled: boolean;
  issuer: string;
  client_id: string;
  has_client_secret: boolean;
  ca_certificate: string;
  audiences: string[];
  scopes: string[];
  user_claim: string;
  groups_claim: string;
  /** In minutes. */
  authorization_ttl: number;
  mappings: (Mapping & { project_name: string; role_name: string })[];
  users: number;
}

const providersPath = `${identity}/sso/providers`;
const pathOf = (id: string) => `${providersPath}/${encodeURIComponent(id)}`;
const update = (id: string, provider: object) => api.patch(pathOf(id), { provider });
const words = (text: string) => text.split(/[\s,]+/).filter(Boolean);

/** Changes the current mappings. The revision keeps another administrator's change from being lost. */
async function changeMappings(id: string, change: (mappings: Mapping[]) => Mapping[]) {
  const { provider } = await api.get<{ provider: Provider }>(pathOf(id));
  const mappings = provider.mappings.map(({ group, project, role }) => ({ group, project, role }));
  await update(id, { revision: provider.revision, mappings: change(mappings) });
}

function settingsOf(values: FormValues) {
  return {
    display_name: values.text("display_name"),
    issuer: values.text("issuer"),
    client_id: values.text("client_id"),
    client_secret: values.checked("no_secret") ? "" : values.optional("client_secret"),
    ca_certificate: values.text("ca_certificate"),
    audiences: words(values.text("audiences")),
    scopes: words(values.text("scopes")),
    user_claim: values.text("user_claim"),
    groups_claim: values.text("groups_claim"),
    authorization_ttl: values.number("authorization_ttl"),
  };
}

function AdvancedFields({ provider }: { provider?: Provider }) {
  return (
    <details>
      <summary>Advanced</summary>
      <div className="form">
        <TextField
          label="User name claim"
          name="user_claim"
          defaultValue={provider?.user_claim ?? "preferred_username"}
        />
        <TextField
          label="Groups claim"
          name="groups_claim"
          defaultValue={provider?.groups_claim ?? "groups"}
          hint="Dots select a nested claim, such as realm_access.roles."
        />
        <TextField
          label="Scopes"
          name="scopes"
          defaultValue={provider?.scopes.join(" ")}
          hint="If empty: those of profile, email and groups that the provider supports."
        />
        <TextField
          label="Further audiences"
          name="audiences"
          defaultValue={provider?.audiences.join(" ")}
          hint="Other clients and audiences whose tokens may log in from the command line."
        />
        <TextField
          label="Authorization TTL in minutes"
          name="authorization_ttl"
          type="number"
          defaultValue={provider?.authorization_ttl ?? 7 * 24 * 60}
          hint="How long application credentials and trusts keep working after a user's latest login."
        />
        <TextAreaField
          label="CA certificate"
          name="ca_certificate"
          defaultValue={provider?.ca_certificate}
          hint="In PEM format. If empty, each host's trust store is used."
        />
      </div>
    </details>
  );
}

function ProviderDialog({ provider }: { provider?: Provider }) {
  const [name, setName] = useState(provider?.id ?? "");
  return (
    <FormDialog
      title={provider ? `Edit identity provider ${provider.id}` : "Add identity provider"}
      submitLabel={provider ? "Save" : "Add"}
      success={provider ? "Saved the provider." : "Added the provider. Map a group to let its users in."}
      onSubmit={(values) =>
        provider
          ? update(provider.id, settingsOf(values))
          : api.post(providersPath, { provider: { id: values.text("id"), ...settingsOf(values) } })
      }
    >
      {!provider && (
        <TextField
          label="Name"
          name="id"
          required
          hint="Part of the redirect URI, and the name of the domain for its users."
          onChange={(event) => setName(event.target.value.trim())}
        />
      )}
      <p>Register Kilonova as a client at the provider, with this redirect URI:</p>
      <CopyBlock label="Redirect URI" text={redirectUriOf(name || "NAME")} />
      <TextField
        label="Display name"
        name="display_name"
        defaultValue={provider?.display_name}
        hint="Shown on the login page."
      />
      <TextField
        label="Issuer"
        name="issuer"
        type="url"
        required
        placeholder="https://login.example.org"
        defaultValue={provider?.issuer}
      />
      <TextField label="Client ID" name="client_id" required defaultValue={provider?.client_id} />
      <TextField
        label="Client secret"
        name="client_secret"
        type="password"
        autoComplete="new-password"
        hint={
          provider?.has_client_secret ? "If empty, the stored secret stays." : "A public client has none."
        }
      />
      {provider?.has_client_secret && <CheckField label="Remove the stored secret" name="no_secret" />}
      <AdvancedFields provider={provider} />
    </FormDialog>
  );
}

function MappingDialog({ provider }: { provider: Provider }) {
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
        changeMappings(provider.id, (mappings) => [
          ...mappings,
          { group: values.text("group"), project: values.text("project"), role: values.text("role") },
        ])
      }
    >
      <TextField label="Group" name="group" required hint="Exactly as the provider sends it." />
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

function confirmDisable(provider: Provider) {
  openDialog(
    <FormDialog
      title="Disable identity provider"
      submitLabel="Disable"
      danger
      success="Disabled the provider."
      onSubmit={() => update(provider.id, { enabled: false })}
    >
      <p>
        Disable <strong>{provider.display_name}</strong>? Its users are logged out, and their application
        credentials stop working.
      </p>
    </FormDialog>,
  );
}

function providerActions(provider: Provider) {
  const consequence = "Its users are deleted with their key pairs and application credentials. Servers stay.";
  return [
    { label: "Map a group", run: () => openDialog(<MappingDialog provider={provider} />) },
    { label: "Edit", run: () => openDialog(<ProviderDialog provider={provider} />) },
    provider.enabled
      ? { label: "Disable", run: () => confirmDisable(provider) }
      : {
          label: "Enable",
          run: () => perform(() => update(provider.id, { enabled: true }), "Enabled the provider."),
        },
    {
      label: "Delete",
      danger: true,
      run: () =>
        confirmDelete("identity provider", provider.id, () => api.delete(pathOf(provider.id)), consequence),
    },
  ];
}

function Mappings({ providers }: { providers: Provider[] }) {
  const rows = providers.flatMap((provider) =>
    provider.mappings.map((mapping) => ({
      ...mapping,
      provider,
      id: JSON.stringify([provider.id, mapping.group, mapping.project, mapping.role]),
      name: `${mapping.group} as ${mapping.role_name} in ${mapping.project_name}`,
    })),
  );
  const remove = (row: (typeof rows)[number]) =>
    changeMappings(row.provider.id, (mappings) =>
      mappings.filter((m) => m.group !== row.group || m.project !== row.project || m.role !== row.role),
    );
  return (
    <Table
      label="Group mappings"
      rows={rows}
      empty="No group is mapped, so nobody can log in. Choose “Map a group” in a provider's menu."
      columns={[
        { title: "Group", cell: (row) => printable(row.group) },
        { title: "Provider", cell: (row) => row.provider.id, optional: true },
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

export function SingleSignOn() {
  const providers = useList<Provider>(providersPath, "providers");
  return (
    <Section
      title="Identity providers"
      description="Users log in through an OpenID Connect provider, and get the roles that their groups map to."
      actions={
        <Button variant="primary" onClick={() => openDialog(<ProviderDialog />)}>
          Add a provider
        </Button>
      }
    >
      <Loaded query={providers}>
        {(all) => (
          <div className="stack">
            <Table
              label="Identity providers"
              rows={all}
              empty="There is no identity provider."
              columns={[
                { title: "Name", cell: (p) => p.id },
                { title: "Status", cell: (p) => <Status value={p.enabled ? "enabled" : "disabled"} /> },
                { title: "Issuer", cell: (p) => p.issuer, optional: true },
                { title: "Client ID", cell: (p) => p.client_id, optional: true },
                { title: "Users", cell: (p) => p.users, numeric: true },
              ]}
              actions={providerActions}
            />
            {all.length > 0 && (
              <Section title="Group mappings">
                <Mappings providers={all} />
              </Section>
            )}
          </div>
        )}
      </Loaded>
    </Section>
  );
}
