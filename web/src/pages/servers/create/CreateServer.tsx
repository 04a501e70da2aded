import { useEffect, useRef } from "react";
import { Link, useNavigate } from "react-router";
import { api, compute, getAll, network, withQuery } from "../../../api/client";
import { poll } from "../../../api/query";
import { useSession } from "../../../auth/session";
import {
  Button,
  CopyBlock,
  Form,
  LinkButton,
  Loaded,
  Notice,
  Page,
  Section,
  toast,
} from "../../../components";
import { together } from "../../../components/objects";
import { count, messageOf, printable } from "../../../format";
import { startRestore } from "../../backups/dialogs";
import { useServerOptions } from "../../volumes/volume";
import { useLoad } from "../choices";
import { followUp, readUntil } from "../followUp";
import { act, serverPath, type Server } from "../server";
import { cloneServer, cloneSnapshot } from "../snapshots";
import { Advanced } from "./Advanced";
import {
  createPrivateNetwork,
  loadCatalog,
  loadGateways,
  newNetwork,
  offerOf,
  type Catalog,
} from "./catalog";
import { commandOf } from "./command";
import { useOrder } from "./draft";
import { nightlyCommand, scheduleNightly, useNightly } from "./nightly";
import { canFloat, countOf, driversOf, isCopy, poolOf, requestOf, type Order } from "./order";
import { demandsOf, exceeds, leftOf, QuotaPanel, QuotaShortage, useQuota, type QuotaSet } from "./quota";
import { KeyField, Networking, Protection, Size } from "./sections";
import { Source } from "./source";

export function CreateServer() {
  const { canWrite, project } = useSession();
  const catalog = useLoad(["catalog"], () => loadCatalog(project.id), poll.slow);
  // The defaults are chosen once, so they must not come from an earlier visit.
  const current = { ...catalog, data: catalog.isFetchedAfterMount ? catalog.data : undefined };
  const query = together(current, useQuota(), useServerOptions());
  return (
    <Page title="Create server" parent={{ label: "Servers", to: "/servers" }}>
      {canWrite ? (
        <Loaded query={query}>
          {([catalog, quota, options]) => (
            <CreateForm catalog={catalog} quota={quota} customSizes={options.custom_sizes} />
          )}
        </Loaded>
      ) : (
        <Notice>Creating a server needs the member role, which you do not have in this project.</Notice>
      )}
    </Page>
  );
}

/** The API names one server, or the reservation of several. */
interface Made {
  server?: { id: string };
  reservation_id?: string;
}

/** Gives each server's port on the first network a new floating IP. */
async function addFloatingIps({ server, reservation_id }: Made, order: Order, catalog: Catalog) {
  const [first = ""] = order.networks;
  const servers = server
    ? [server]
    : await getAll<{ id: string }>(withQuery(`${compute}/servers`, { reservation_id }), "servers");
  for (const { id } of servers) {
    const [port] = await getAll<{ id: string }>(
      `${network}/ports?device_id=${id}&network_id=${first}`,
      "ports",
    );
    if (!port) throw new Error("It has no port.");
    await api.post(`${network}/floatingips`, {
      floatingip: { floating_network_id: catalog.gateways[first], port_id: port.id },
    });
  }
}

/** Puts a CD into the first empty drive. The API allows that only once the server is built. */
async function insertWhenBuilt(serverId: string, image: string) {
  const { server } = await readUntil(
    () => api.get<{ server: Server }>(serverPath(serverId)),
    ({ server }) => server.status !== "BUILD" && !server["OS-EXT-STS:task_state"],
  );
  if (server.status === "ERROR") throw new Error("The server was not built.");
  await act(server, { insertMedium: { imageRef: image } });
}

/** Carries out the order, and returns the ID of the server or the reservation, unless the user has abandoned a clone. */
async function place(order: Order, catalog: Catalog, wanted: () => boolean): Promise<string | undefined> {
  const name = order.name.trim();
  const pool = poolOf(order);
  if (order.intent === "backup") return (await startRestore(order.backup, { name, pool })).server_id;
  if (order.intent === "clone")
    return order.snapshot
      ? cloneSnapshot(order.snapshot, name, pool)
      : cloneServer(order.original, name, wanted, pool);
  const made = await api.post<Made>(`${compute}/servers`, requestOf(order, catalog));
  // The servers exist from here on, so a failure must not leave the form open to be submitted again.
  const id = made.server?.id;
  const drivers = driversOf(order);
  if (id && drivers)
    followUp(`insert the drivers CD of ${printable(name)}`, () => insertWhenBuilt(id, drivers));
  if (order.floating && canFloat(order, catalog)) {
    await addFloatingIps(made, order, catalog).catch((error: unknown) =>
      toast(`${printable(name)} was created, but lacks a floating IP. ${messageOf(error)}`, "bad"),
    );
  }
  return id ?? made.reservation_id;
}

function useIsMounted(): () => boolean {
  const mounted = useRef(false);
  useEffect(() => {
    mounted.current = true;
    return () => void (mounted.current = false);
  }, []);
  return () => mounted.current;
}

function CreateForm({
  catalog,
  quota,
  customSizes,
}: {
  catalog: Catalog;
  quota: QuotaSet;
  customSizes: boolean;
}) {
  const navigate = useNavigate();
  const isMounted = useIsMounted();
  const { project } = useSession();
  const offer = offerOf(catalog, project.id);
  const draft = useOrder(offer);
  const floatingAvailable = leftOf(quota, "floatingip") >= countOf(draft.order);
  const fromScratch = !isCopy(draft.order) && draft.order.intent !== "template";
  const nightly = useNightly();
  const order = {
    ...draft.order,
    floating: draft.order.floating && floatingAvailable,
    backups: draft.order.backups && fromScratch && ["scheduled", "unscheduled"].includes(nightly.state),
  };
  const needsSchedule = order.backups && nightly.state === "unscheduled";
  const command = (needsSchedule ? `${nightlyCommand(project.id)}\n` : "") + commandOf(order, catalog);
  const part = { order, offer, set: draft.set };
  const demands = demandsOf(order, catalog, quota);
  const n = countOf(order);

  const create = async () => {
    if (needsSchedule) await scheduleNightly(); // No server is created if its backups cannot be.
    let [networks, gateways] = [order.networks, catalog.gateways];
    if (fromScratch && networks.includes(newNetwork)) {
      const made = await createPrivateNetwork(project.id);
      networks = networks.map((id) => (id === newNetwork ? made : id));
      draft.set({ networks }); // The network stays if the server is refused.
      gateways = await loadGateways(project.id);
    }
    const id = await place({ ...order, networks }, { ...catalog, gateways }, isMounted);
    if (!id) return;
    draft.forget();
    toast(`Creating ${n === 1 ? printable(order.name) : count(n, "server")}.`);
    if (isMounted()) await navigate(n === 1 ? `/servers/${id}` : "/servers");
  };
  const startOver = (
    <Button small onClick={draft.reset}>
      Start over
    </Button>
  );

  return (
    <>
      {draft.restored && <Notice action={startOver}>The form has what you entered before.</Notice>}
      {fromScratch && (
        <Missing offer={offer} needsImage={order.intent !== "volume"} needsFlavor={!customSizes} />
      )}
      <div className="server-create">
        <Form
          submitLabel={n === 1 ? "Create server" : `Create ${count(n, "server")}`}
          onSubmit={create}
          disabled={demands.some(exceeds)}
          secondary={
            <LinkButton to="/servers" onClick={draft.forget}>
              Cancel
            </LinkButton>
          }
        >
          <div className="panel stack">
            <Source {...part} />
            {fromScratch && (
              <>
                <Size {...part} customSizes={customSizes} />
                <Protection {...part} nightly={nightly} />
                <Networking {...part} floatingAvailable={floatingAvailable} />
              </>
            )}
            {order.intent === "template" && <KeyField {...part} />}
            {!isCopy(order) && <Advanced {...part} />}
          </div>
          <QuotaShortage demands={demands} />
        </Form>
        <div className="stack">
          <QuotaPanel demands={demands} />
          <Section title="Equivalent command" description="Run this in a shell to do the same.">
            <CopyBlock label="Equivalent command" text={command} />
          </Section>
        </div>
      </div>
    </>
  );
}

function Missing({
  offer,
  needsImage,
  needsFlavor,
}: {
  offer: Catalog;
  needsImage: boolean;
  needsFlavor: boolean;
}) {
  const { isAdmin } = useSession();
  return (
    <>
      {needsImage && offer.images.length === 0 && (
        <Notice tone="warn">
          There is no image to boot. <Link to="/images">Add an image.</Link>
        </Notice>
      )}
      {needsFlavor && offer.flavors.length === 0 && (
        <Notice tone="warn">
          There is no flavor, which sets a server's size.{" "}
          <Link to="/flavors">{isAdmin ? "Add a flavor." : "An administrator must add one."}</Link>
        </Notice>
      )}
      {offer.networks.length === 0 && (
        <Notice tone="warn">
          There is no network with a subnet, so only the console could reach the server.{" "}
          <Link to="/networks">Create a network.</Link>
        </Notice>
      )}
    </>
  );
}
