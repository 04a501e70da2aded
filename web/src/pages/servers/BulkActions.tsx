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
const mostNamed = 8;

/** Sends the action to the servers while the dialog is open. It returns the message of each failure. */
async function sendToAll(action: BulkAction, servers: Server[], isOpen: () => boolean) {
  const accepted: Server[] = [];
  const failures = new Map<Server, string>();
  const queue = servers.values();
  const work = async () => {
    for (const server of queue) {
      if (!isOpen()) return;
      await action.send(server).then(
        () => accepted.push(server),
        (error: unknown) => failures.set(server, messageOf(error)),
      );
    }
  };
  await Promise.all(Array.from({ length: parallelRequests }, work));
  return { accepted, failures };
}

function listNames(servers: Server[]): string {
  const names = servers.slice(0, mostNamed).map(nameOf).join(", ");
  return servers.length > mostNamed ? `${names} and ${servers.length - mostNamed} more` : names;
}

/** Says what was done before the user closed the dialog. */
function describeCancelled(verb: string, total: number, accepted: Server[], failed: Server[]): string {
  const left = total - accepted.length - failed.length;
  return [
    left > 0 ? `Cancelled for ${left} of ${count(total, "server")}.` : "It was too late to cancel.",
    accepted.length > 0 && `${verb} was already requested for ${listNames(accepted)}.`,
    failed.length > 0 && `The request failed or got no answer for ${listNames(failed)}.`,
  ]
    .filter(Boolean)
    .join(" ");
}

export function BulkActions({ servers, onDone }: { servers: Server[]; onDone: () => void }) {
  const confirm = (action: BulkAction) => {
    const title = `${action.verb} ${count(servers.length, "server")}`;
    const run = async (_: unknown, isOpen: () => boolean) => {
      const { accepted, failures } = await sendToAll(action, servers, isOpen);
      if (!isOpen()) {
        return toast(describeCancelled(action.verb, servers.length, accepted, [...failures.keys()]), "bad");
      }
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
