// The OpenID Connect providers, and the mappings from their groups to roles.

import { useState } from "react";
import { api, identity } from "../../api/client";
import { useList } from "../../api/query";
import { redirectUriOf } from "../../auth/sso";
import {
  Button,
  CheckField,
  CopyBlock,
  FormDialog,
  Loaded,
  openDialog,
  Section,
  Status,
  Table,
  TextAreaField,
  TextField,
  type FormValues,
} from "../../components";
import {
  Mappings,
  providerActions,
  update,
  words,
  type Provider as AnyProvider,
  type ProviderKind,
} from "./providers";

interface Provider extends AnyProvider {
  issuer: string;
  client_id: string;
  has_client_secret: boolean;
  audiences: string[];
  scopes: string[];
  user_claim: string;
  groups_claim: string;
  /** In minutes. */
  authorization_ttl: number;
}

const kind: ProviderKind = {
  path: `${identity}/sso/providers`,
  key: "provider",
  noun: "identity provider",
  groupHint: "Exactly as the provider sends it.",
};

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
          ? update(
              kind,
              provider.id,
              values.edits(settingsOf(values), { client_secret: ["client_secret", "no_secret"] }),
            )
          : api.post(kind.path, { provider: { id: values.text("id"), ...settingsOf(values) } })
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

export function SingleSignOn() {
  const providers = useList<Provider>(kind.path, "providers");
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
              actions={(p) => providerActions(kind, p, <ProviderDialog provider={p} />)}
            />
            {all.length > 0 && (
              <Section title="Group mappings">
                <Mappings kind={kind} providers={all} />
              </Section>
            )}
          </div>
        )}
      </Loaded>
    </Section>
  );
}
