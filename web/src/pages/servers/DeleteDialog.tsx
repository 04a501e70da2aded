// Deletes or erases servers, after saying what will happen to each. The API refuses locked ones.

import { useLocation, useNavigate } from "react-router";
import { api, withQuery } from "../../api/client";
import { poll } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import { useSession } from "../../auth/session";
import { Badge, FormDialog, Loaded, Notice, toast } from "../../components";
import { together, type ApiObject } from "../../components/objects";
import { count, nameOf } from "../../format";
import { useServerOptions } from "../volumes/volume";
import { BalancedServers } from "./BalancedServers";
import { describeCancelled, listNames, sendToAll } from "./bulk";
import { useLoad } from "./choices";
import { ListedName } from "./display";
import { keepingTime } from "./keepingTime";
import { deletedStatus, listUrl, loadAll, type Listed } from "./listed";
import { serverPath } from "./server";

interface Props {
  servers: ApiObject[];
  /** The servers are in the recycle bin. */
  erase?: boolean;
  onDone?: () => void;
}

const running = ["ACTIVE", "PAUSED", "RESCUE", "REBOOT", "HARD_REBOOT", "MIGRATING"];

/** Reads the servers as they are now. Those that are gone, or were restored meanwhile, are left out. */
async function loadCurrent({ servers, erase }: Props, isAdmin: boolean): Promise<Listed[]> {
  const filters = { status: erase ? deletedStatus : undefined, all_projects: isAdmin ? "true" : undefined };
  const read = async ({ id }: ApiObject) =>
    (await api.get<Schemas["Instances"]>(withQuery(listUrl, { ...filters, q: id }))).instances;
  const [only] = servers;
  const found = await (only && servers.length === 1 ? read(only) : loadAll(filters));
  return servers.flatMap(({ id }) => found.find((server) => server.id === id) ?? []);
}

export function DeleteDialog(props: Props) {
  const { servers, erase, onDone } = props;
  const { isAdmin } = useSession();
  const navigate = useNavigate();
  const { pathname } = useLocation();
  const current = useLoad(
    ["deletion", erase, servers.map(({ id }) => id)],
    () => loadCurrent(props, isAdmin),
    poll.normal,
  );
  const options = useServerOptions();
  // What an earlier dialog has read may promise a recycle bin that is off by now.
  const fresh = current.isFetchedAfterMount && options.isFetchedAfterMount;
  const query = together({ ...current, data: fresh ? current.data : undefined }, options);
  const unlocked = query.data?.[0].filter(({ locked }) => !locked) ?? [];
  const verb = erase ? "Erase" : "Delete";
  const [only] = servers.length === 1 ? servers : [];

  const remove = async (_: unknown, isOpen: () => boolean) => {
    const { accepted, failures } = await sendToAll(erase ? eraseServer : deleteServer, unlocked, isOpen);
    if (!isOpen())
      return toast(describeCancelled(verb, unlocked.length, accepted, [...failures.keys()]), "bad");
    if (accepted.length > 0) toast(`${verb} requested for ${listNames(accepted)}.`);
    if (failures.size > 0)
      throw new Error([...failures].map(([server, why]) => `${nameOf(server)}: ${why}`).join(" "));
    onDone?.();
    if (only && pathname.includes(only.id)) await navigate(erase ? "/recycle-bin" : "/servers");
  };
  return (
    <FormDialog
      title={only ? `${verb}: ${nameOf(only)}` : `${verb} ${count(servers.length, "server")}`}
      submitLabel={only ? verb : `${verb} ${count(unlocked.length, "server")}`}
      danger
      disabled={unlocked.length === 0}
      onSubmit={remove}
    >
      <Loaded query={query}>
        {([listed, { recycle_bin_seconds: seconds }]) => (
          <Consequences servers={listed} keptFor={erase ? 0 : seconds} />
        )}
      </Loaded>
    </FormDialog>
  );
}

/** The recycle bin cannot keep a shelved server, and the dialog has said so. */
const deleteServer = ({ id, status }: Listed) =>
  status === "SHELVED_OFFLOADED"
    ? api.post(`${serverPath(id)}/action`, { forceDelete: null })
    : api.delete(serverPath(id));

/** forceDelete would also erase a server that has left the recycle bin, so its status is read again. */
async function eraseServer({ id }: Listed) {
  const { server } = await api.get<{ server: { status: string } }>(serverPath(id));
  if (server.status !== deletedStatus) throw new Error("It has just been restored.");
  return api.post(`${serverPath(id)}/action`, { forceDelete: null });
}

function Consequences({ servers, keptFor }: { servers: Listed[]; keptFor: number }) {
  const unlocked = servers.filter(({ locked }) => !locked);
  const kept = unlocked.filter(({ restorable }) => keptFor > 0 && restorable);
  const erased = unlocked.filter((server) => !kept.includes(server));
  const on = unlocked.filter(({ status }) => running.includes(status));
  const subject = (some: Listed[], one: string, many: string) =>
    servers.length === 1 ? `It ${one}` : `${count(some.length, "server")} ${some.length === 1 ? one : many}`;
  if (servers.length === 0) return <p>Nothing is left to delete.</p>;
  return (
    <>
      <ul className="server-names" tabIndex={0}>
        {servers.map((server) => (
          <li key={server.id}>
            <ListedName server={server} among={servers} />{" "}
            {running.includes(server.status) ? (
              <Badge tone="good">running</Badge>
            ) : (
              <Badge>not running</Badge>
            )}{" "}
            {server.locked && <Badge tone="warn">locked</Badge>}
            {kept.length > 0 && erased.includes(server) && <Badge tone="bad">erased at once</Badge>}
          </li>
        ))}
      </ul>
      {unlocked.length < servers.length && (
        <Notice tone="warn">
          {subject(
            servers.filter(({ locked }) => locked),
            "is locked, and stays",
            "are locked, and stay",
          )}
          . A server must be unlocked before it can be deleted.
        </Notice>
      )}
      {on.length > 0 && (
        <Notice tone="warn">{subject(on, "is running", "are running")}, and will be turned off.</Notice>
      )}
      <BalancedServers servers={unlocked} />
      {kept.length > 0 && (
        <p>
          {subject(kept, "goes", "go")} to the recycle bin, and can be restored for {keepingTime(keptFor)}.
          Until then, disks and addresses stay in use and count towards the quota.
        </p>
      )}
      {erased.length > 0 && (
        <p>
          <strong>{subject(erased, "is", "are")} erased at once, and this cannot be undone.</strong>{" "}
          {keptFor > 0 &&
            "The recycle bin takes no server that is archived, has no host or has never run, or whose project declines it. "}
          Local disks and snapshots are lost. Attached volumes are kept, unless they are set to be deleted
          with the server.
        </p>
      )}
    </>
  );
}
