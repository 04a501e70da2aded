import { useEffect, useRef } from "react";
import { Link, useNavigate } from "react-router";
import { api, compute } from "../../../api/client";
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
import { count, nameOf, printable } from "../../../format";
import { startRestore } from "../../backups/dialogs";
import { useServerOptions } from "../../volumes/volume";
import { isInstaller, useLoad, whyTooSmall } from "../choices";
import { cloneServer } from "../snapshots";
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
import {
  countOf,
  hasLocalDisk,
  imageIdOf,
  isCopy,
  orderedSize,
  poolOf,
  requestOf,
  type Order,
} from "./order";
import {
  demandsOf,
  exceeds,
  leftOf,
  QuotaPanel,
  QuotaShortage,
  useCloneNeeds,
  useQuota,
  type QuotaSet,
} from "./quota";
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

/** Says why the cluster would refuse the order's image, if it would. */
function imageObstacle(order: Order, offer: Catalog): string | false {
  const image = offer.images.find(({ id }) => id === imageIdOf(order));
  if (order.intent === "iso" && order.iso && !(image && isInstaller(image)))
    return "Your upload is not ready as an ISO image. Wait for it, or choose another.";
  const why = whyTooSmall(orderedSize(order, offer), image, hasLocalDisk(order));
  return !!image && why && `The image ${nameOf(image)} ${why}. Choose a larger size.`;
}

/** Carries out the order, and returns the ID of the server or the reservation. */
async function place(order: Order, catalog: Catalog): Promise<string | undefined> {
  const name = order.name.trim();
  const pool = poolOf(order);
  if (order.intent === "backup") return (await startRestore(order.backup, { name, pool })).server_id;
  if (order.intent === "clone") return cloneServer(order.original, order.snapshot, name, pool);
  const made = await api.post<Made>(`${compute}/servers`, requestOf(order, catalog));
  return made.server?.id ?? made.reservation_id;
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
  const demands = demandsOf(order, catalog, quota, useCloneNeeds(order));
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
    const id = await place({ ...order, networks }, { ...catalog, gateways });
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
          disabled={demands.some(exceeds) ? <QuotaShortage demands={demands} /> : imageObstacle(order, offer)}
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
