import { useEffect, useRef } from "react";
import { Link, useNavigate } from "react-router";
import { api, ApiError, cluster, compute, UnknownOutcome } from "../../../api/client";
import { poll } from "../../../api/query";
import type { Reply } from "../../../api/schemas";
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
  useDryRun,
  type Proposal,
} from "../../../components";
import { together } from "../../../components/objects";
import { count, nameOf, printable } from "../../../format";
import { backupsUrl } from "../../backups/backup";
import { startRestore } from "../../backups/dialogs";
import { useServerOptions } from "../../volumes/volume";
import { isInstaller, useLoad, whyTooSmall } from "../choices";
import { clonePath, cloneServer } from "../snapshots";
import { Advanced } from "./Advanced";
import { loadCatalog, offerOf, type Catalog } from "./catalog";
import { commandOf } from "./command";
import { useOrder } from "./draft";
import { nightlyCommand, nightlySchedule, useNightly } from "./nightly";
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
import { leftOf, QuotaPanel, useQuota, type QuotaSet } from "./quota";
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

/** Says why the cluster would refuse the order's image, if it would. */
function imageObstacle(order: Order, offer: Catalog): string | false {
  const image = offer.images.find(({ id }) => id === imageIdOf(order));
  if (order.intent === "iso" && order.iso && !(image && isInstaller(image)))
    return "Your upload is not ready as an ISO image. Wait for it, or choose another.";
  const why = whyTooSmall(orderedSize(order, offer), image, hasLocalDisk(order));
  return !!image && why && `The image ${nameOf(image)} ${why}. Choose a larger size.`;
}

const serversUrl = `${compute}/servers`;

/** Returns the order's request for a dry run, once its source is chosen. Its texts are left out. */
function proposalOf(order: Order, catalog: Catalog): Proposal | undefined {
  const [name, pool] = ["server", poolOf(order)];
  if (!order[order.intent === "clone" ? "original" : order.intent]) return undefined;
  if (order.intent === "backup")
    return { path: `${backupsUrl}/${order.backup}/restore`, body: { restore: { name, pool } } };
  if (order.intent === "clone")
    return { path: clonePath(order.original, order.snapshot), body: { clone: { name, pool } } };
  if (order.storage === "volume" && !order.volumeSize) return undefined; // The field itself asks for it.
  return { path: serversUrl, body: requestOf({ ...order, name, userData: "", fixedIp: "" }, catalog) };
}

/** Carries out the order in one request, and returns the ID of the server if it is only one. */
async function place(order: Order, catalog: Catalog, withSchedule: boolean): Promise<string | undefined> {
  const name = order.name.trim();
  const pool = poolOf(order);
  if (order.intent === "backup") return (await startRestore(order.backup, { name, pool })).server_id;
  if (order.intent === "clone") return cloneServer(order.original, order.snapshot, name, pool);
  const request = requestOf(order, catalog);
  if (!withSchedule) return (await api.post<{ server?: { id: string } }>(serversUrl, request)).server?.id;
  const body = { first_server: { request, backup_schedule: nightlySchedule() } };
  return (await api.post<Reply<"postFirstServer">>(`${cluster}/first-server`, body)).first_server.server_id;
}

/**
 * Returns a function that places an order. If the answer is lost and the user changes nothing, the next call
 * sends the same request, which so keeps its idempotency key. The form alone would build another one, because
 * it now sees the schedule and the network that the first has made.
 */
function usePlaceOnce(entered: Order) {
  const unanswered = useRef<{ entered: string; args: Parameters<typeof place> }>(undefined);
  return async (...args: Parameters<typeof place>) => {
    const now = { entered: JSON.stringify(entered), args };
    const attempt = unanswered.current?.entered === now.entered ? unanswered.current : now;
    try {
      return await place(...attempt.args);
    } catch (error) {
      // An overloaded node has not looked at the request.
      if (!(error instanceof ApiError && error.status === 429))
        unanswered.current = error instanceof UnknownOutcome ? attempt : undefined;
      throw error;
    }
  };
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
  const { refusal, needs } = useDryRun(proposalOf(order, catalog));
  const n = countOf(order);
  const placeOnce = usePlaceOnce(draft.order);

  const create = async () => {
    const id = await placeOnce(order, catalog, needsSchedule);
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
          disabled={imageObstacle(order, offer) || refusal}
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
          <QuotaPanel quota={quota} needs={needs} />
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
