// Actions on several servers at once.

import { api } from "../../api/client";
import { Button, FormDialog, InfoDialog, openDialog, toast } from "../../components";
import { count, messageOf, nameOf } from "../../format";
import { deletionWarning } from "./dialogs";
import { act, serverPath, type Server } from "./server";

interface BulkAction {
  verb: string;
  send: (server: Server) => Promise<unknown>;
  warning?: string;
}

const bulkActions: BulkAction[] = [
  { verb: "Start", send: (server) => act(server, { "os-start": null }) },
  { verb: "Stop", send: (server) => act(server, { "os-stop": null }) },
  { verb: "Reboot", send: (server) => act(server, { reboot: { type: "SOFT" } }) },
  { verb: "Delete", send: (server) => api.delete(serverPath(server.id)), warning: deletionWarning },
];

const parallelRequests = 4;

/** Sends the action to every server, and returns the message of each that failed. */
async function sendToAll(action: BulkAction, servers: Server[]): Promise<Map<Server, string>> {
  const failures = new Map<Server, string>();
  const queue = servers.values();
  const work = async () => {
    for (const server of queue) {
      await action.send(server).catch((error: unknown) => failures.set(server, messageOf(error)));
    }
  };
  await Promise.all(Array.from({ length: parallelRequests }, work));
  return failures;
}

export function BulkActions({ servers, onDone }: { servers: Server[]; onDone: () => void }) {
  const confirm = (action: BulkAction) => {
    const title = `${action.verb} ${count(servers.length, "server")}`;
    const run = async () => {
      const failures = await sendToAll(action, servers);
      onDone();
      if (failures.size === 0) return toast(`${title}: requested.`);
      openDialog(
        <InfoDialog title={`Could not ${action.verb.toLowerCase()} ${failures.size} of ${servers.length}`}>
          <ServerNames servers={servers.filter((server) => failures.has(server))} notes={failures} />
        </InfoDialog>,
      );
    };
    // The dialog keeps the servers that it names, whatever happens to the list meanwhile.
    openDialog(
      <FormDialog title={title} submitLabel={title} danger={!!action.warning} onSubmit={run}>
        <ServerNames servers={servers} />
        {action.warning && <p>{action.warning}</p>}
      </FormDialog>,
    );
  };
  return bulkActions.map((action) => (
    <Button key={action.verb} small onClick={() => confirm(action)}>
      {action.verb}
    </Button>
  ));
}

function ServerNames({ servers, notes }: { servers: Server[]; notes?: Map<Server, string> }) {
  return (
    <ul className="server-names" tabIndex={0}>
      {servers.map((server) => (
        <li key={server.id}>
          <strong>{nameOf(server)}</strong> <span className="mono muted">{server.id.slice(0, 8)}</span>
          {notes && <p>{notes.get(server)?.replaceAll(server.id, () => nameOf(server))}</p>}
        </li>
      ))}
    </ul>
  );
}
