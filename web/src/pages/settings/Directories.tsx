// LDAP directories and Active Directory.

import { useState } from "react";
import { api, identity } from "../../api/client";
import { useList } from "../../api/query";
import {
  Badge,
  Button,
  Dialog,
  Form,
  FormDialog,
  Loaded,
  Notice,
  openDialog,
  Properties,
  Section,
  Status,
  Table,
  TextAreaField,
  TextField,
  useCloseDialog,
  type FormValues,
} from "../../components";
import { printable } from "../../format";
import {
  Mappings,
  pathOf,
  providerActions,
  update,
  words,
  type Provider,
  type ProviderKind,
} from "./providers";

interface Directory extends Provider {
  schema: "ad" | "ldap";
  urls: string[];
  bind_dn: string;
  base_dn: string;
  group_base_dn: string;
  user_attribute: string;
  user_filter: string;
  fault: string;
  user_faults?: { user_id: string; user_name: string; fault: string }[];
}

interface LoginTest {
  dn: string;
  groups: string[];
  roles: string[];
  server: string;
  password_checked: boolean;
  warnings?: string[];
}

const kind: ProviderKind = {
  path: `${identity}/ldap/directories`,
  key: "directory",
  noun: "directory",
  groupHint: "Its name or its DN. Members of nested groups count too.",
};

const advanced = [
  ["base_dn", "Base DN", "Where users are. If empty, the server's own is used."],
  ["group_base_dn", "Base DN of groups", "If empty, it is the same."],
  [
    "user_attribute",
    "User name attribute",
    "If empty: sAMAccountName in Active Directory, and otherwise uid.",
  ],
  ["user_filter", "User filter", "An LDAP filter that users must match too."],
] as const;

function settingsOf(values: FormValues) {
  const texts = ["display_name", "bind_dn", "ca_certificate", ...advanced.map(([name]) => name)];
  return {
    ...Object.fromEntries(texts.map((name) => [name, values.text(name)])),
    urls: words(values.text("urls")),
    bind_password: values.raw("bind_password") || undefined,
  };
}

function DirectoryDialog({ directory }: { directory?: Directory }) {
  return (
    <FormDialog
      title={directory ? `Edit directory ${directory.id}` : "Add directory"}
      submitLabel={directory ? "Save" : "Add"}
      success={directory ? "Saved the directory." : "Added the directory. Map a group to let its users in."}
      onSubmit={(values) =>
        directory
          ? update(kind, directory.id, values.edits(settingsOf(values)))
          : api.post(kind.path, { directory: { id: values.text("id"), ...settingsOf(values) } })
      }
    >
      <div className="field-row">
        {!directory && <TextField label="Name" name="id" required hint="The domain of its users." />}
        <TextField
          label="Display name"
          name="display_name"
          defaultValue={directory?.display_name}
          hint="Shown on the login page."
        />
      </div>
      <TextField
        label="Servers"
        name="urls"
        required
        placeholder="ldaps://dc1.example.org ldaps://dc2.example.org"
        defaultValue={directory?.urls.join(" ")}
        hint="They are tried in this order. ldap:// uses StartTLS."
      />
      <div className="field-row">
        <TextField
          label="Service account"
          name="bind_dn"
          required
          defaultValue={directory?.bind_dn}
          hint="A DN, or user@domain. It only reads."
        />
        <TextField
          label="Its password"
          name="bind_password"
          type="password"
          autoComplete="new-password"
          required={!directory}
          hint={directory && "If empty, the stored one stays."}
        />
      </div>
      <TextAreaField
        label="CA certificate"
        name="ca_certificate"
        defaultValue={directory?.ca_certificate}
        hint="In PEM format. If empty, each host's trust store is used."
      />
      <details>
        <summary>Advanced</summary>
        <div className="form">
          {advanced.map(([name, label, hint]) => (
            <TextField key={name} name={name} label={label} hint={hint} defaultValue={directory?.[name]} />
          ))}
        </div>
      </details>
    </FormDialog>
  );
}

function TestDialog({ directory }: { directory: Directory }) {
  const close = useCloseDialog();
  const [found, setFound] = useState<LoginTest>();
  const test = async (values: FormValues) => {
    setFound(undefined);
    const body = { user: values.text("user"), password: values.raw("password") || undefined };
    setFound((await api.post<{ test: LoginTest }>(`${pathOf(kind, directory.id)}/test`, body)).test);
  };
  return (
    <Dialog title={`Test a login at ${directory.display_name}`} onClose={close}>
      <Form submitLabel="Test" onSubmit={test} secondary={<Button onClick={close}>Close</Button>}>
        <div className="field-row">
          <TextField label="User name" name="user" required />
          <TextField label="Password" name="password" type="password" autoComplete="off" hint="Optional." />
        </div>
        {found && (
          <Properties
            items={[
              ["Entry", printable(found.dn)],
              ["Password", found.password_checked ? "Right" : "Not checked"],
              ["Groups", printable(found.groups.join(", ")) || "None"],
              ["Roles", printable(found.roles.join(", ")) || "None. Map one of the groups."],
              ["Answered by", found.server],
            ]}
          />
        )}
        {found?.warnings?.map((text) => (
          <Notice key={text} tone="warn">
            {printable(text)}
          </Notice>
        ))}
      </Form>
    </Dialog>
  );
}

function DirectoryStatus({ directory: { enabled, fault } }: { directory: Directory }) {
  if (enabled && fault) return <Badge tone="bad">unreachable</Badge>;
  return <Status value={enabled ? "enabled" : "disabled"} />;
}

function UserFaults({ directory: { id, enabled, user_faults: faults = [] } }: { directory: Directory }) {
  const [first, ...others] = faults;
  if (!enabled || !first) return null;
  return (
    <Notice tone="warn">
      The user {printable(first.user_name)} of {id} cannot be rechecked: {printable(first.fault)}.
      {others.length > 0 && ` Other such users: ${others.length}. The event log names them.`}
    </Notice>
  );
}

export function Directories() {
  const query = useList<Directory>(kind.path, "directories");
  return (
    <Section
      title="Directories"
      description="Users log in with their password from Active Directory or LDAP, and get the roles that their groups map to."
      actions={
        <Button variant="primary" onClick={() => openDialog(<DirectoryDialog />)}>
          Add a directory
        </Button>
      }
    >
      <Loaded query={query}>
        {(all) => (
          <div className="stack">
            {all
              .filter(({ enabled, fault }) => enabled && fault)
              .map(({ id, fault }) => (
                <Notice key={id} tone="warn">
                  Nobody can log in through {id}. Those who are logged in keep their access.{" "}
                  {printable(fault)}
                </Notice>
              ))}
            {all.map((d) => (
              <UserFaults key={d.id} directory={d} />
            ))}
            <Table
              label="Directories"
              rows={all}
              empty="There is no directory."
              columns={[
                { title: "Name", cell: (d) => d.id },
                { title: "Status", cell: (d) => <DirectoryStatus directory={d} /> },
                {
                  title: "Kind",
                  cell: (d) => (d.schema === "ad" ? "Active Directory" : "LDAP"),
                  optional: true,
                },
                { title: "Servers", cell: (d) => d.urls.join(", "), optional: true },
                { title: "Users", cell: (d) => d.users, numeric: true },
              ]}
              actions={(d) => [
                { label: "Test a login", run: () => openDialog(<TestDialog directory={d} />) },
                ...providerActions(kind, d, <DirectoryDialog directory={d} />),
              ]}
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
