// A server's start order, and what happens when it is shut down.

import { api } from "../../../api/client";
import { useSession } from "../../../auth/session";
import {
  Button,
  CheckField,
  FormDialog,
  openDialog,
  Properties,
  Section,
  TextField,
} from "../../../components";
import { printable } from "../../../format";
import { powerKeys } from "../metadataKeys";
import { serverPath, type Server } from "../server";

const { order, delay, timeout, onTimeout } = powerKeys;

const setting = (server: Server, key: string) =>
  server.metadata[key] || server.flavor.extra_specs?.[key] || "";

export function PowerSettings({ server }: { server: Server }) {
  const { canWrite } = useSession();
  const seconds = (key: string) => setting(server, key) && `${printable(setting(server, key))} s`;
  return (
    <Section
      title="Start and shutdown"
      boxed
      actions={
        canWrite && (
          <Button small onClick={() => openDialog(<PowerDialog server={server} />)}>
            Configure
          </Button>
        )
      }
    >
      <Properties
        items={[
          ["Start order", printable(setting(server, order)) || "Last"],
          !!seconds(delay) && ["Start delay", seconds(delay)],
          ["Time to shut down", seconds(timeout) || "Default"],
          ["After that", setting(server, onTimeout) === "fail" ? "The stop fails" : "The power is cut"],
        ]}
      />
    </Section>
  );
}

function PowerDialog({ server }: { server: Server }) {
  const { isAdmin } = useSession();
  const fails = setting(server, onTimeout) === "fail";
  const field = (key: string, max: number) => ({
    name: key,
    type: "number",
    min: 0,
    max,
    defaultValue: setting(server, key),
  });
  return (
    <FormDialog
      title="Start and shutdown"
      submitLabel="Save"
      onSubmit={(values) => {
        const metadata: Record<string, string> = {};
        for (const key of isAdmin ? [order, delay, timeout] : [timeout])
          if (values.text(key) !== setting(server, key)) metadata[key] = values.text(key);
        if (values.checked("fails") !== fails) metadata[onTimeout] = fails ? "power-off" : "fail";
        return api.post(`${serverPath(server.id)}/metadata`, { metadata });
      }}
    >
      {isAdmin && (
        <>
          <TextField
            label="Start order"
            hint="When hosts boot, lower orders start first, and servers without one last. They shut down in reverse."
            {...field(order, 999)}
          />
          <TextField
            label="Start delay (seconds)"
            hint="Higher orders wait this long after its start."
            {...field(delay, 3600)}
          />
        </>
      )}
      <TextField
        label="Time to shut down (seconds)"
        hint="If this is empty, its flavor, image or host decides. That is usually 60 seconds."
        {...field(timeout, 3600)}
      />
      <CheckField name="fails" label="Fail the stop instead of cutting the power" defaultChecked={fails} />
    </FormDialog>
  );
}
