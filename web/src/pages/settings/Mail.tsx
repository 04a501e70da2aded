// Mail destinations. In the API they are webhooks with the format "mail".

import { api, cluster } from "../../api/client";
import { poll, useList } from "../../api/query";
import type { Reply, Schemas } from "../../api/schemas";
import {
  Badge,
  Button,
  CheckField,
  confirmDelete,
  FormDialog,
  InfoDialog,
  Loaded,
  Notice,
  openDialog,
  Section,
  Table,
  TextAreaField,
  TextField,
  type FormValues,
} from "../../components";
import { Lines } from "../../components/objects";
import { nameOf, printable } from "../../format";

type Destination = Schemas["Webhook"];

const path = `${cluster}/webhooks`;
const defaultAlerts = "failed backups, hosts that are down and expiring certificates";

/** Turns HOST or HOST:PORT into a URL, which the API checks. */
export function mailUrl(server: string): string {
  if (server.includes("://")) return server;
  return `${server.endsWith(":465") ? "smtps" : "smtp"}://${server}`;
}

/** Follows the first mail to a new destination. */
export function FirstMail({
  added,
}: {
  added: Pick<Destination, "id" | "last_error" | "first_mail_pending">;
}) {
  const query = useList<Destination>(path, "webhooks", { every: poll.fast });
  return (
    <div aria-live="polite">
      <Loaded query={query}>
        {(all) => {
          // The list may be from before the destination was added.
          const { last_error: error, first_mail_pending: pending } =
            all.find(({ id }) => id === added.id) ?? added;
          if (error) {
            return (
              <Notice tone="bad">
                <p>The first mail had an error: {printable(error)}</p>
                <p>The destination stays. To change its settings, delete it and add it again.</p>
              </Notice>
            );
          }
          if (pending)
            return <Notice tone="busy">Waiting for the mail server to accept a first mail…</Notice>;
          return <Notice tone="good">The mail server has accepted a first mail.</Notice>;
        }}
      </Loaded>
    </div>
  );
}

async function add(values: FormValues) {
  const request: Schemas["NewWebhook"] = {
    name: values.text("name"),
    format: "mail",
    url: mailUrl(values.text("server")),
    mail: { to: [values.text("to")], from: values.optional("from"), user: values.optional("user") },
    secret: values.raw("password") || undefined,
    actions: values
      .text("actions")
      .split(/[\s,]+/)
      .filter(Boolean),
    failed_only: values.checked("failed"),
    ca_cert: values.raw("ca"),
  };
  const { webhook } = await api.post<Reply<"postWebhooks">>(path, { webhook: request });
  openDialog(
    <InfoDialog title={`Added ${nameOf(webhook)}`}>
      <FirstMail added={webhook} />
    </InfoDialog>,
  );
}

export function AddDestinationDialog() {
  return (
    <FormDialog title="Add a mail destination" submitLabel="Add" onSubmit={add}>
      <TextField name="name" label="Name" required />
      <TextField
        name="to"
        label="Recipients"
        required
        placeholder="ops@example.com"
        hint="Separate them with commas."
      />
      <TextField
        name="server"
        label="Mail server"
        required
        placeholder="smtp.example.com"
        hint="HOST or HOST:PORT. The default port is 587 with a login, and 25 without. Port 465 uses TLS from the start."
      />
      <div className="field-row">
        <TextField name="user" label="User" hint="Optional" />
        <TextField
          name="password"
          label="Password"
          type="password"
          autoComplete="new-password"
          hint="Only sent over TLS"
        />
      </div>
      <TextField
        name="from"
        label="Sender"
        hint="Optional. The default is the user if that is an address, or else the first recipient."
      />
      <TextField
        name="actions"
        label="Actions"
        placeholder="Default alerts"
        hint={`Optional. Prefixes such as node. or server.error replace the default alerts: ${defaultAlerts}.`}
      />
      <CheckField name="failed" label="Send only failures" />
      <TextAreaField
        name="ca"
        label="CA certificates"
        rows={2}
        hint="Optional. In PEM format, for a server with a private CA."
      />
    </FormDialog>
  );
}

function Delivery({
  destination: { last_error: error, first_mail_pending: pending },
}: {
  destination: Destination;
}) {
  if (!error) return pending ? <Badge tone="busy">sending</Badge> : <Badge tone="good">no errors</Badge>;
  return (
    <>
      <Badge tone="bad">failing</Badge> {printable(error)}
    </>
  );
}

export function Mail() {
  const remove = (d: Destination) =>
    confirmDelete(
      "mail destination",
      nameOf(d),
      () => api.delete(`${path}/${d.id}`),
      "It will get no further mail.",
    );
  return (
    <Section
      title="Mail destinations"
      description={`The cluster sends alerts by mail. By default, they report ${defaultAlerts}.`}
      actions={
        <Button variant="primary" onClick={() => openDialog(<AddDestinationDialog />)}>
          Add a destination
        </Button>
      }
    >
      <Loaded query={useList<Destination>(path, "webhooks")}>
        {(all) => (
          <Table
            label="Mail destinations"
            rows={all.filter(({ mail }) => mail)}
            empty="Nobody gets alerts by mail."
            actions={(d) => [{ label: "Delete", danger: true, run: () => remove(d) }]}
            columns={[
              { title: "Name", cell: nameOf },
              { title: "Recipients", optional: true, cell: (d) => <Lines items={d.mail?.to ?? []} /> },
              { title: "Mail server", optional: true, cell: (d) => <code>{d.url}</code> },
              {
                title: "Actions",
                optional: true,
                cell: (d) =>
                  (printable(d.actions.join(", ")) || "Default alerts") +
                  (d.failed_only ? " (failures only)" : ""),
              },
              { title: "Delivery", cell: (d) => <Delivery destination={d} /> },
              { title: "Skipped events", optional: true, cell: (d) => d.skipped },
            ]}
          />
        )}
      </Loaded>
    </Section>
  );
}
