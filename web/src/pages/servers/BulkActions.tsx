// Actions on several servers at once.

import type { ComponentProps } from "react";
import { api, cluster } from "../../api/client";
import { useSession } from "../../auth/session";
import {
  Button,
  CheckField,
  FormDialog,
  InfoDialog,
  Menu,
  Message,
  openDialog,
  SelectField,
  TextField,
  toast,
  type FormValues,
} from "../../components";
import { count } from "../../format";
import { useHasTarget } from "../backups/backup";
import { TargetField } from "../backups/fields";
import { ProtectionField, protectionOf } from "../backups/protection";
import { useHosts } from "../hosts/nodes";
import { describeCancelled, listNames, sendToAll, type BulkAction } from "./bulk";
import { moreActions } from "./bulkChanges";
import { DeleteDialog } from "./DeleteDialog";
import { ListedName } from "./display";
import type { Listed as Server } from "./listed";
import { explicit } from "./metadataKeys";
import { protectServer } from "./protect";
import { serverPath } from "./server";

const act = (server: Server, body: object) => api.post(`${serverPath(server.id)}/action`, body);

function migrate(server: Server, values: FormValues) {
  const host = values.optional("host") ?? null;
  if (host === server.host) return Promise.resolve();
  if (server.status === "SHUTOFF") return act(server, { migrate: { host } });
  return act(server, { "os-migrateLive": { host, block_migration: "auto" } });
}

function tag(server: Server, values: FormValues) {
  const name = values.text("tag");
  const path = `${serverPath(server.id)}/tags/${encodeURIComponent(name)}`;
  // A browser would take these for a part of the path, and address the server itself.
  if (/^\.{0,2}$/.test(name)) return Promise.reject(new Error("A tag cannot be empty, “.” or “..”."));
  if (!values.checked("remove")) return api.put(path);
  return server.tags.includes(name) ? api.delete(path + explicit) : Promise.resolve();
}

function Destination() {
  const hosts = useHosts().data?.filter(
    (h) => h.role === "hypervisor" && h.state === "up" && h.status === "enabled",
  );
  const options = (hosts ?? []).map(({ name, instances }) => ({
    value: name,
    label: `${name} (${count(instances, "server")})`,
  }));
  return (
    <SelectField
      label="Destination"
      name="host"
      options={[{ value: "", label: "The best host for each" }, ...options]}
    />
  );
}

function BackUpForm(props: ComponentProps<typeof FormDialog>) {
  return <FormDialog {...props} disabled={!useHasTarget()} />;
}

const protect: BulkAction = {
  verb: "Protect",
  send: protectServer,
  note: "Turns on high availability. Local disks are copied to a second host, which takes as much space there. A server is protected once its copy is complete.",
};

const bulkActions: BulkAction[] = [
  { verb: "Start", doneIn: "ACTIVE", send: (server) => act(server, { "os-start": null }) },
  { verb: "Stop", doneIn: "SHUTOFF", send: (server) => act(server, { "os-stop": null }) },
  { verb: "Reboot", send: (server) => act(server, { reboot: { type: "SOFT" } }) },
  {
    verb: "Migrate",
    send: migrate,
    adminOnly: true,
    note: "Running servers move without a restart. Stopped ones move too, and then wait for you to confirm that.",
    fields: <Destination />,
  },
  {
    verb: "Tag",
    send: tag,
    fields: (
      <>
        <TextField
          label="Tag"
          name="tag"
          required
          maxLength={60}
          pattern="[^,\/]+"
          hint="It cannot have a comma or a slash."
        />
        <CheckField label="Remove it instead" name="remove" />
      </>
    ),
  },
  protect,
  {
    verb: "Back up",
    send: ({ id, name }, values) =>
      api.post(`${cluster}/backups`, {
        backup: {
          server: id,
          name,
          target: values.optional("target"),
          protect_seconds: protectionOf(values),
        },
      }),
    note: "The guests keep running. Each server gets a backup of all its disks.",
    fields: (
      <>
        <TargetField />
        <ProtectionField />
      </>
    ),
    dialog: BackUpForm,
  },
];

function confirm(action: BulkAction, servers: Server[], onDone?: () => void) {
  const title = `${action.verb} ${count(servers.length, "server")}`;
  const isDone = (server: Server) => server.status === action.doneIn && !server.task;
  const done = servers.filter(isDone);
  const run = async (values: FormValues, isOpen: () => boolean) => {
    const results = new Map<Server, unknown>();
    const send = async (server: Server) =>
      isDone(server) || results.set(server, await action.send(server, values));
    const { accepted, failures } = await sendToAll(send, servers, isOpen);
    if (!isOpen()) {
      return toast(describeCancelled(action.verb, servers.length, accepted, [...failures.keys()]), "bad");
    }
    onDone?.();
    if (action.show) return action.show(new Map(servers.map((s) => [s, failures.get(s) ?? results.get(s)])));
    if (failures.size === 0) return toast(`${title}: requested.`);
    openDialog(
      <InfoDialog title={`Could not ${action.verb.toLowerCase()} ${failures.size} of ${servers.length}`}>
        <ServerNames servers={servers.filter((server) => failures.has(server))} notes={failures} />
      </InfoDialog>,
    );
  };
  const Form = action.dialog ?? FormDialog;
  // The dialog keeps the servers that it names, whatever happens to the list meanwhile.
  openDialog(
    <Form title={title} submitLabel={title} onSubmit={run}>
      <ServerNames servers={servers} />
      {done.length > 0 && <p>Nothing needs to be done for {listNames(done)}.</p>}
      {action.note && <p>{action.note}</p>}
      {action.fields}
    </Form>,
  );
}

/** Asks whether to turn on high availability for the servers. */
export const confirmProtection = (servers: Server[]) => confirm(protect, servers);

export function BulkActions({ servers, onDone }: { servers: Server[]; onDone: () => void }) {
  const { isAdmin } = useSession();
  return (
    <>
      {bulkActions
        .filter((action) => isAdmin || !action.adminOnly)
        .map((action) => (
          <Button key={action.verb} small onClick={() => confirm(action, servers, onDone)}>
            {action.verb}
          </Button>
        ))}
      <Menu
        label="More actions for the selection"
        actions={moreActions.map((action) => ({
          label: action.label ?? action.verb,
          run: () => confirm(action, servers, onDone),
        }))}
      />
      <Button
        small
        variant="destructive"
        onClick={() => openDialog(<DeleteDialog servers={servers} onDone={onDone} />)}
      >
        Delete
      </Button>
    </>
  );
}

function ServerNames({ servers, notes }: { servers: Server[]; notes?: Map<Server, string> }) {
  return (
    <ul className="server-names" tabIndex={0}>
      {servers.map((server) => (
        <li key={server.id}>
          <ListedName server={server} among={servers} />
          {notes && (
            <p>
              <Message text={notes.get(server) ?? ""} />
            </p>
          )}
        </li>
      ))}
    </ul>
  );
}
