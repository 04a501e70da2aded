// The actions of the "More" menu of a selection of servers.

import { api, cluster } from "../../api/client";
import type { Schemas } from "../../api/schemas";
import { CheckField, InfoDialog, openDialog, TextField } from "../../components";
import { nameOf } from "../../format";
import type { BulkAction } from "./bulk";
import { ChoiceField } from "./ChoiceField";
import { flavorOptions, loadFlavors } from "./choices";
import type { Listed as Server } from "./listed";
import { serverPath } from "./server";
import { takeSnapshot } from "./snapshots";

const resize: BulkAction = {
  verb: "Resize",
  send: (server, values) =>
    api.post(`${serverPath(server.id)}/action`, {
      [values.checked("live") ? "liveResize" : "resize"]: { flavorRef: values.text("flavor") },
    }),
  note: "Running servers are restarted, and all then wait for you to confirm the resize.",
  fields: (
    <>
      <ChoiceField label="New flavor" name="flavor" load={() => loadFlavors().then(flavorOptions)} />
      <CheckField
        label="Without a restart"
        name="live"
        hint="Servers can only grow that way, and need no confirmation."
      />
    </>
  ),
};

const confirmResize: BulkAction = {
  verb: "Confirm the resize of",
  label: "Confirm resize",
  send: (server) => api.post(`${serverPath(server.id)}/action`, { confirmResize: null }),
};

const snapshot: BulkAction = {
  verb: "Snapshot",
  send: (server, values) => takeSnapshot(server.id, values.text("name")),
  note: "Keeps all their disks as they are now, so that you can roll each server back.",
  fields: <TextField label="Name" name="name" required maxLength={255} />,
};

const setProperty: BulkAction = {
  verb: "Set a property of",
  label: "Set a property",
  send: (server, values) =>
    api.post(`${serverPath(server.id)}/metadata`, {
      metadata: { [values.text("key")]: values.raw("value") },
    }),
  fields: (
    <div className="field-row">
      <TextField label="Key" name="key" required maxLength={255} />
      <TextField label="Value" name="value" maxLength={255} />
    </div>
  ),
};

function decode(base64: string | null): string {
  return new TextDecoder().decode(Uint8Array.from(atob(base64 ?? ""), (c) => c.charCodeAt(0)));
}

const runCommand: BulkAction = {
  verb: "Run a command in",
  label: "Run a command",
  send: async (server, values) => {
    const command = [
      ...(values.checked("windows") ? ["cmd.exe", "/c"] : ["/bin/sh", "-c"]),
      values.text("command"),
    ];
    const path = `${cluster}/instances/${server.id}/exec`;
    const { exec } = await api.post<{ exec: Schemas["ExecResult"] }>(path, { exec: { command } });
    const end = exec.timed_out
      ? "It has not ended yet."
      : exec.exit_code !== 0 && `It ended with status ${exec.exit_code}.`;
    const output = (decode(exec.stdout) + decode(exec.stderr)).trimEnd();
    return [output, exec.truncated && "The output was cut off.", end].filter(Boolean).join("\n");
  },
  show: (results: Map<Server, unknown>) =>
    openDialog(
      <InfoDialog title="Output" wide>
        <ul className="server-names" tabIndex={0}>
          {[...results].map(([server, output]) => (
            <li key={server.id}>
              <strong>{nameOf(server)}</strong>
              <pre>{String(output) || "It printed nothing."}</pre>
            </li>
          ))}
        </ul>
      </InfoDialog>,
    ),
  note: "The command runs as root in a shell, through each server’s guest agent.",
  fields: (
    <>
      <TextField label="Command" name="command" required />
      <CheckField label="The guests run Windows" name="windows" />
    </>
  ),
};

export const moreActions = [resize, confirmResize, snapshot, setProperty, runCommand];
