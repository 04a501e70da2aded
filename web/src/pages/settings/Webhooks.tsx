import { api, cluster } from "../../api/client";
import { useList } from "../../api/query";
import {
  Badge,
  Button,
  confirmDelete,
  FormDialog,
  Loaded,
  openDialog,
  Section,
  Table,
  TextField,
} from "../../components";
import { nameOf, printable } from "../../format";

interface Webhook {
  id: string;
  name: string;
  url: string;
  actions: string[];
  last_error: string;
}

const path = `${cluster}/webhooks`;

/** Leaves out the path and the query, which often hold a token. */
const siteOf = (url: string) => (URL.canParse(url) ? new URL(url).origin : "");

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
          },
        })
      }
    >
      <TextField name="name" label="Name" required />
      <TextField name="url" label="URL" type="url" required placeholder="https://" />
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
            rows={hooks}
            empty="There are no webhooks. Add one to hear of a failed host without watching this page."
            actions={(hook) => [{ label: "Delete", danger: true, run: () => remove(hook) }]}
            columns={[
              { title: "Name", cell: nameOf },
              { title: "Site", optional: true, cell: (hook) => <code>{siteOf(hook.url)}</code> },
              {
                title: "Actions",
                optional: true,
                cell: (hook) => printable(hook.actions.join(", ")) || "All",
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
            ]}
          />
        )}
      </Loaded>
    </Section>
  );
}
