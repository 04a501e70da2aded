import { api, cluster } from "../../api/client";
import { useList } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import {
  Badge,
  Button,
  CheckField,
  confirmDelete,
  FormDialog,
  Loaded,
  openDialog,
  Section,
  SelectField,
  Table,
  TextAreaField,
  TextField,
} from "../../components";
import { nameOf, printable } from "../../format";

type Webhook = Schemas["Webhook"];

const path = `${cluster}/webhooks`;

/** Leaves out the path and the query, which often hold a token. */
const siteOf = (url: string) => (URL.canParse(url) ? new URL(url).origin : "");

const formats = [
  { value: "", label: "Recognize from the URL" },
  { value: "slack", label: "Slack" },
  { value: "mattermost", label: "Mattermost" },
  { value: "discord", label: "Discord" },
  { value: "json", label: "JSON" },
];

/** Reads one "Name: value" from each line. The API refuses the empty name of a line without a colon. */
function headersOf(text: string): Record<string, string> {
  const lines = text.split("\n").filter((line) => line.trim());
  const pairs = lines.map((line): [string, string] => {
    const colon = line.indexOf(":");
    return colon < 0 ? ["", line] : [line.slice(0, colon), line.slice(colon + 1)];
  });
  return Object.fromEntries(pairs);
}

function AddWebhookDialog() {
  return (
    <FormDialog
      title="Add a webhook"
      submitLabel="Add"
      success="Added the webhook."
      onSubmit={(values) =>
        api.post(path, {
          webhook: {
            name: values.text("name"),
            url: values.text("url"),
            secret: values.raw("secret") || undefined,
            actions: values
              .text("actions")
              .split(/[\s,]+/)
              .filter(Boolean),
            failed_only: values.checked("failed"),
            format: values.text("format"),
            headers: headersOf(values.raw("headers")),
            ca_cert: values.raw("ca"),
          },
        })
      }
    >
      <TextField name="name" label="Name" required />
      <TextField name="url" label="URL" type="url" required placeholder="https://" />
      <SelectField name="format" label="Format" options={formats} />
      <TextField
        name="secret"
        label="Secret"
        type="password"
        autoComplete="new-password"
        hint="Optional. Each request is signed with it."
      />
      <TextField
        name="actions"
        label="Actions"
        placeholder="node. server.error"
        hint="Optional. Only events whose action starts with one of these are sent."
      />
      <CheckField name="failed" label="Send only failures" />
      <TextAreaField name="headers" label="Headers" rows={2} hint="Optional. One Name: value on each line." />
      <TextAreaField
        name="ca"
        label="CA certificates"
        rows={2}
        hint="Optional. In PEM format, for a receiver with a private CA."
      />
    </FormDialog>
  );
}

export function Webhooks() {
  const remove = (hook: Webhook) =>
    confirmDelete(
      "webhook",
      nameOf(hook),
      () => api.delete(`${path}/${hook.id}`),
      "It will get no further events.",
    );
  return (
    <Section
      title="Webhooks"
      description="The cluster sends each new event to these URLs."
      actions={
        <Button variant="primary" onClick={() => openDialog(<AddWebhookDialog />)}>
          Add a webhook
        </Button>
      }
    >
      <Loaded query={useList<Webhook>(path, "webhooks")}>
        {(hooks) => (
          <Table
            label="Webhooks"
            rows={hooks.filter((hook) => !hook.mail)}
            empty="There are no webhooks. Add one to hear of a failed host without watching this page."
            actions={(hook) => [{ label: "Delete", danger: true, run: () => remove(hook) }]}
            columns={[
              { title: "Name", cell: nameOf },
              { title: "Site", optional: true, cell: (hook) => <code>{siteOf(hook.url)}</code> },
              {
                title: "Format",
                optional: true,
                cell: (hook) => formats.find(({ value }) => value === hook.format)?.label ?? "JSON",
              },
              {
                title: "Actions",
                optional: true,
                cell: (hook) =>
                  (printable(hook.actions.join(", ")) || "All") +
                  (hook.failed_only ? " (failures only)" : ""),
              },
              {
                title: "Delivery",
                cell: ({ last_error }) =>
                  last_error ? (
                    <>
                      <Badge tone="bad">failing</Badge> {printable(last_error)}
                    </>
                  ) : (
                    <Badge tone="good">no errors</Badge>
                  ),
              },
              { title: "Skipped events", optional: true, cell: (hook) => hook.skipped },
            ]}
          />
        )}
      </Loaded>
    </Section>
  );
}
