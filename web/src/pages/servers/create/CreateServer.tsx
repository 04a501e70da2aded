import { useState } from "react";
import { Link, useNavigate, useSearchParams } from "react-router";
import { api, compute, getAll, network } from "../../../api/client";
import { poll } from "../../../api/query";
import { useSession } from "../../../auth/session";
import { CopyBlock, Form, LinkButton, Loaded, Notice, Page, Section, toast } from "../../../components";
import { count, messageOf, printable } from "../../../format";
import * as choices from "../choices";
import { canHaveFloatingIp, commandOf, countOf, requestOf, type Catalog, type Order } from "./order";
import { Access, Availability, Basics, Networking } from "./sections";

async function loadCatalog(): Promise<Catalog> {
  const [images, flavors, volumes, networks, securityGroups, serverGroups, keyPairs] = await Promise.all([
    choices.loadImages(),
    choices.loadFlavors(),
    choices.loadVolumes(),
    choices.loadNetworks(),
    choices.loadSecurityGroups(),
    getAll<Catalog["serverGroups"][number]>(`${compute}/os-server-groups`, "server_groups"),
    getAll<{ keypair: { name: string } }>(`${compute}/os-keypairs`, "keypairs"),
  ]);
  const keys = keyPairs.map(({ keypair }) => keypair.name);
  return { images, flavors, volumes, networks, securityGroups, serverGroups, keys };
}

export function CreateServer() {
  const { canWrite } = useSession();
  const query = choices.useLoad(["catalog"], loadCatalog, poll.slow);
  // The defaults are chosen once, so they must not come from an earlier visit.
  const current = { ...query, data: query.isFetchedAfterMount ? query.data : undefined };
  return (
    <Page title="Create server" parent={{ label: "Servers", to: "/servers" }}>
      {canWrite ? (
        <Loaded query={current}>{(catalog) => <CreateForm catalog={catalog} />}</Loaded>
      ) : (
        <Notice>Creating a server needs the member role, which you do not have in this project.</Notice>
      )}
    </Page>
  );
}

/** Returns the part of the catalog that the form offers. */
function offerOf(catalog: Catalog, project: string): Catalog {
  return {
    ...catalog,
    images: choices.bootable(catalog.images, project),
    volumes: catalog.volumes.filter((v) => v.bootable === "true" && v.status === "available"),
    networks: choices.connectable(catalog.networks, project),
    securityGroups: choices.usableBy(catalog.securityGroups, project),
  };
}

function defaultOrder(offer: Catalog, params: URLSearchParams): Order {
  // A link can come from anybody, so only the IDs that the form offers are taken from it.
  const image = params.has("image")
    ? offer.images.find(({ id }) => id === params.get("image"))
    : offer.images[0];
  const volume = offer.volumes.find(({ id }) => id === params.get("volume"));
  const minDisk = Math.max(image?.min_disk ?? 0, 1);
  const flavor = offer.flavors.find((f) => f.disk >= minDisk && f.ram >= (image?.min_ram ?? 0));
  const net = offer.networks.find((n) => !n["router:external"]) ?? offer.networks[0];
  return {
    name: "",
    count: "1",
    source: params.has("volume") ? "volume" : "image",
    image: image?.id ?? "",
    volumeSize: String(Math.max(minDisk, 20)),
    volume: volume?.id ?? "",
    flavor: flavor?.id ?? "",
    networks: net ? [net.id] : [],
    securityGroups: [],
    floatingNetwork: "",
    key: offer.keys[0] ?? "",
    userData: "",
    serverGroup: "",
    ha: false,
    replica: false,
  };
}

/** Gives the server's first port a new floating IP. */
async function addFloatingIp(serverId: string, order: Order) {
  const path = `${network}/ports?device_id=${serverId}&network_id=${order.networks[0]}`;
  const [port] = await getAll<{ id: string }>(path, "ports");
  if (!port) throw new Error("It has no port.");
  await api.post(`${network}/floatingips`, {
    floatingip: { floating_network_id: order.floatingNetwork, port_id: port.id },
  });
}

function CreateForm({ catalog }: { catalog: Catalog }) {
  const { project } = useSession();
  const navigate = useNavigate();
  const [params] = useSearchParams();
  const offer = offerOf(catalog, project.id);
  const [order, setOrder] = useState(() => defaultOrder(offer, params));
  const part = { order, offer, set: (change: Partial<Order>) => setOrder((old) => ({ ...old, ...change })) };
  const n = countOf(order);

  const create = async () => {
    const { server } = await api.post<{ server: { id: string } }>(
      `${compute}/servers`,
      requestOf(order, catalog.images),
    );
    toast(`Creating ${n === 1 ? printable(order.name) : count(n, "server")}.`);
    // The server exists from here on, so a failure must not leave the form open to be submitted again.
    if (order.floatingNetwork && canHaveFloatingIp(order)) {
      await addFloatingIp(server.id, order).catch((error: unknown) =>
        toast(`The server was created, but got no floating IP. ${messageOf(error)}`, "bad"),
      );
    }
    await navigate(n === 1 ? `/servers/${server.id}` : "/servers");
  };

  return (
    <>
      <Missing offer={offer} needsImage={order.source !== "volume"} />
      <div className="server-create">
        <Form
          submitLabel={n === 1 ? "Create server" : `Create ${count(n, "server")}`}
          onSubmit={create}
          secondary={<LinkButton to="/servers">Cancel</LinkButton>}
        >
          <Basics {...part} />
          <Networking {...part} external={catalog.networks.filter((net) => net["router:external"])} />
          <Access {...part} />
          <Availability {...part} />
        </Form>
        <Section title="Equivalent command" description="Run this in a shell to do the same.">
          <CopyBlock label="Equivalent command" text={commandOf(order, catalog)} />
        </Section>
      </div>
    </>
  );
}

function Missing({ offer, needsImage }: { offer: Catalog; needsImage: boolean }) {
  const { isAdmin } = useSession();
  return (
    <>
      {needsImage && offer.images.length === 0 && (
        <Notice tone="warn">
          There is no image to boot. <Link to="/images">Add an image.</Link>
        </Notice>
      )}
      {offer.flavors.length === 0 && (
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
