import { api } from "../../api/client";
import { useGet, useList } from "../../api/query";
import { useSession } from "../../auth/session";
import {
  Loaded,
  Menu,
  Notice,
  Properties,
  Section,
  Status,
  Table,
  Time,
  type Actions,
} from "../../components";
import {
  confirmAction,
  DetailPage,
  DialogButton,
  editAction,
  Lines,
  lookUp,
  ObjectLink,
  useDeleteAction,
  usePathId,
} from "../../components/objects";
import { nameOf } from "../../format";
import {
  interfacesOf,
  listOf,
  routersUrl,
  useRouting,
  type Networking,
  type Port,
  type Router,
} from "./model";
import { overlaps } from "./ranges";
import { AddRouteDialog, ConnectSubnetDialog, GatewayDialog } from "./routerDialogs";

interface Props {
  router: Router;
  n: Networking;
}

export function useRouterActions(): (router: Router, n: Networking) => Actions {
  const { canWrite } = useSession();
  const deleteAction = useDeleteAction("router", "routers");
  return (router, n) => {
    const url = `${routersUrl}/${router.id}`;
    const networks = interfacesOf(router, n).map((p) => nameOf(lookUp(n.networks, p.network_id)));
    return canWrite
      ? [
          editAction("router", "router", url, router),
          {
            ...deleteAction(url, router),
            disabled: networks.length > 0 && `Disconnect it from ${listOf(networks)} first.`,
          },
        ]
      : [];
  };
}

export function Gateway({ router: { external_gateway_info: gateway }, n }: Props) {
  if (!gateway) return <span className="muted">None</span>;
  return (
    <>
      <ObjectLink area="networks" object={lookUp(n.networks, gateway.network_id)} />{" "}
      <code className="muted">{gateway.external_fixed_ips.map((ip) => ip.ip_address).join(", ")}</code>
    </>
  );
}

export function RouterPage() {
  const { project } = useSession();
  const actions = useRouterActions();
  const query = useGet<{ router: Router }>(`${routersUrl}/${usePathId()}`);
  const n = useRouting(query.data?.router.project_id ?? project.id).data;
  return (
    <DetailPage
      kind="Router"
      parent={{ label: "Routers", to: "/routers" }}
      query={query}
      head={({ router }) => ({
        title: nameOf(router),
        status: <Status value={router.status} />,
        description: router.description,
        actions: (
          <Menu label="Actions" actions={n ? actions(router, n) : []}>
            Actions
          </Menu>
        ),
      })}
    >
      {({ router }) => <Details router={router} />}
    </DetailPage>
  );
}

function Details({ router }: { router: Router }) {
  const { isAdmin } = useSession();
  const agents = useList<{ host: string }>(isAdmin && `${routersUrl}/${router.id}/l3-agents`, "agents").data;
  const host = agents?.[0]?.host;
  const gateway = router.external_gateway_info;
  return (
    <Loaded query={useRouting(router.project_id)}>
      {(n) => (
        <>
          {router.status === "ERROR" && (
            <Notice tone="bad">No available host reaches all of this router's provider networks.</Notice>
          )}
          <Section
            title="Details"
            boxed
            actions={
              <DialogButton dialog={<GatewayDialog router={router} n={n} />}>Set gateway</DialogButton>
            }
          >
            <Properties
              items={[
                ["Gateway", <Gateway router={router} n={n} />],
                !!gateway && ["Source NAT", gateway.enable_snat ? "On" : "Off"],
                !!host && ["Gateway node", <ObjectLink area="hosts" object={{ id: host, name: host }} />],
                ["Created", <Time value={router.created_at} />],
                ["ID", <code>{router.id}</code>],
              ]}
            />
          </Section>
          <Interfaces router={router} n={n} />
          <StaticRoutes router={router} />
        </>
      )}
    </Loaded>
  );
}

function Interfaces({ router, n }: Props) {
  const { canWrite } = useSession();
  const rows = interfacesOf(router, n).map((port) => ({
    ...port,
    name: nameOf(lookUp(n.networks, port.network_id)),
  }));
  const range = (id: string) => n.subnets.find((subnet) => subnet.id === id)?.cidr;
  const neededBy = (port: Port) => {
    const has = (address: string | null) =>
      port.fixed_ips.some((ip) => overlaps(range(ip.subnet_id) ?? "", `${address}/32`));
    const floating = n.floatingIps.filter(
      (ip) =>
        ip.router_id === router.id &&
        (has(ip.fixed_ip_address) || ip.port_forwardings.some((f) => has(f.internal_ip_address))),
    );
    const users = [
      ...floating.map((ip) => `floating IP ${ip.floating_ip_address}`),
      ...router.routes.filter((r) => has(r.nexthop)).map((r) => `the route to ${r.destination}`),
    ];
    return users.length > 0 && `It is needed by ${listOf(users)}.`;
  };
  return (
    <Section
      title="Interfaces"
      actions={
        <DialogButton dialog={<ConnectSubnetDialog router={router} n={n} />}>Connect subnet</DialogButton>
      }
    >
      <Table
        label="Interfaces"
        rows={rows}
        empty="No subnet is connected to this router."
        actions={(port) => [
          canWrite && {
            disabled: neededBy(port),
            ...confirmAction(
              "Disconnect",
              "Disconnect network",
              `Servers on ${port.name} will no longer reach anything through this router.`,
              () => api.put(`${routersUrl}/${router.id}/remove_router_interface`, { port_id: port.id }),
            ),
          },
        ]}
        columns={[
          {
            title: "Network",
            cell: (p) => <ObjectLink area="networks" object={{ id: p.network_id, name: p.name }} />,
          },
          {
            title: "Subnet",
            optional: true,
            cell: (p) => (
              <Lines
                items={p.fixed_ips.map((ip) => (
                  <code>{range(ip.subnet_id)}</code>
                ))}
              />
            ),
          },
          {
            title: "Address",
            cell: (p) => (
              <Lines
                items={p.fixed_ips.map((ip) => (
                  <code>{ip.ip_address}</code>
                ))}
              />
            ),
          },
        ]}
      />
    </Section>
  );
}

function StaticRoutes({ router }: { router: Router }) {
  const { canWrite } = useSession();
  return (
    <Section
      title="Static routes"
      actions={<DialogButton dialog={<AddRouteDialog router={router} />}>Add route</DialogButton>}
    >
      <Table
        label="Static routes"
        rows={router.routes.map((route) => ({
          id: `${route.destination} via ${route.nexthop}`,
          name: route.destination,
          route,
        }))}
        empty="There are no static routes. Connected subnets and the gateway need none."
        actions={({ id, route }) => [
          canWrite &&
            confirmAction("Remove", "Remove route", `Remove the route to ${id}?`, () =>
              api.put(`${routersUrl}/${router.id}/remove_extraroutes`, { router: { routes: [route] } }),
            ),
        ]}
        columns={[
          { title: "Destination", cell: ({ route }) => <code>{route.destination}</code> },
          { title: "Next hop", cell: ({ route }) => <code>{route.nexthop}</code> },
        ]}
      />
    </Section>
  );
}
