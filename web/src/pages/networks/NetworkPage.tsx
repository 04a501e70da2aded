import { useGet } from "../../api/query";
import {
  Badge,
  Loaded,
  Menu,
  openDialog,
  Properties,
  Section,
  Status,
  Table,
  Time,
  type Actions,
} from "../../components";
import {
  DetailPage,
  DialogButton,
  editAction,
  Lines,
  ObjectLink,
  useDeleteAction,
  usePathId,
} from "../../components/objects";
import { useMayChange } from "../../components/projectScope";
import { useSession } from "../../auth/session";
import { natural } from "../../components/sorting";
import { nameOf } from "../../format";
import {
  addressesOf,
  deviceOf,
  networksUrl,
  portName,
  portsUrl,
  subnetsOf,
  subnetsUrl,
  usedBy,
  useNetworking,
  type Network,
  type Networking,
  type Port,
  type Subnet,
} from "./model";
import { AddSubnetDialog, EditSubnetDialog } from "./networkDialogs";

export function useNetworkActions(): (net: Network, n: Networking) => Actions {
  const mayChange = useMayChange();
  const deleteAction = useDeleteAction("network", "networks");
  return (net, n) => {
    const url = `${networksUrl}/${net.id}`;
    const consequence = net["router:external"]
      ? "Its subnets and its unused floating IPs are deleted too."
      : "Its subnets are deleted too.";
    // A floating IP that is in use has a router, whose gateway is here too.
    const ports = n.ports.filter((p) => p.network_id === net.id && p.device_owner !== "network:floatingip");
    return mayChange(net.project_id)
      ? [
          editAction("network", "network", url, net),
          { ...deleteAction(url, net, consequence), disabled: usedBy(ports, n) },
        ]
      : [];
  };
}

export function NetworkBadges({ net }: { net: Network }) {
  const external = net["router:external"];
  return (
    <span className="row">
      {external && <Badge tone="busy">external</Badge>}
      {net.shared && <Badge tone="busy">shared</Badge>}
      {!external && !net.shared && <Badge>project only</Badge>}
    </span>
  );
}

export function DeviceLink({ port, n }: { port?: Port; n: Networking }) {
  const device = port && deviceOf(port, n);
  return device ? (
    <ObjectLink {...device} />
  ) : (
    <span className="muted">{port?.name ? nameOf(port) : "–"}</span>
  );
}

export function NetworkPage() {
  return (
    <DetailPage
      kind="Network"
      parent={{ label: "Networks", to: "/networks" }}
      query={useGet<{ network: Network }>(`${networksUrl}/${usePathId()}`)}
      head={({ network }) => ({
        title: nameOf(network),
        status: <NetworkBadges net={network} />,
        description: network.description,
        actions: <NetworkMenu net={network} />,
      })}
    >
      {({ network }) => <Details net={network} />}
    </DetailPage>
  );
}

function typeOf(net: Network): string | undefined {
  const [physical, segment] = [net["provider:physical_network"], net["provider:segmentation_id"]];
  const types = {
    vxlan: `Private, VXLAN ${segment}`,
    vlan: `VLAN ${segment} on ${physical}`,
    flat: `Flat on ${physical}`,
  };
  return types[net["provider:network_type"] as keyof typeof types];
}

/** Reads a network's ports, and what they may belong to. */
function useConnections(net: Network) {
  const { isAdmin, project } = useSession();
  // The ports of a shared or external network belong to many projects.
  const owner = net.shared || net["router:external"] ? undefined : net.project_id;
  return useNetworking(isAdmin ? owner : project.id, undefined, net.id);
}

function NetworkMenu({ net }: { net: Network }) {
  const actions = useNetworkActions();
  const n = useConnections(net).data;
  return (
    <Menu label="Actions" actions={n ? actions(net, n) : []}>
      Actions
    </Menu>
  );
}

function Details({ net }: { net: Network }) {
  const query = useConnections(net);
  const type = typeOf(net);
  return (
    <>
      <Section title="Details" boxed>
        <Properties
          items={[
            ["Status", <Status value={net.status} />],
            !!type && ["Type", type],
            !!net["kilonova:unmanaged"] && [
              "Addresses",
              "Unmanaged: servers use your DHCP server or static addresses",
            ],
            [
              "MTU",
              net.mtu < 1500 ? `${net.mtu}. Set it by hand in Windows and in guests without DHCP.` : net.mtu,
            ],
            ["Created", <Time value={net.created_at} />],
            ["ID", <code>{net.id}</code>],
          ]}
        />
      </Section>
      <Loaded query={query}>
        {(n) => (
          <>
            {!net["kilonova:unmanaged"] && <Subnets net={net} n={n} />}
            <Ports n={n} />
          </>
        )}
      </Loaded>
    </>
  );
}

function Subnets({ net, n }: { net: Network; n: Networking }) {
  const mayChange = useMayChange();
  const deleteAction = useDeleteAction("subnet", "subnets");
  // An address that a port configures by itself goes with its subnet.
  const holders = ({ id, ipv6_address_mode: mode }: Subnet) =>
    n.ports.filter(
      (p) =>
        p.fixed_ips.some((ip) => ip.subnet_id === id) &&
        (!mode || mode === "dhcpv6-stateful" || p.device_owner === "network:router_interface"),
    );
  return (
    <Section
      title="Subnets"
      actions={
        mayChange(net.project_id) && (
          <DialogButton dialog={<AddSubnetDialog net={net} />}>Add subnet</DialogButton>
        )
      }
    >
      <Table
        label="Subnets"
        rows={subnetsOf(net, n).map((subnet) => ({ id: subnet.id, name: subnet.cidr, subnet }))}
        empty={
          net.subnets.length
            ? "Only the network's owner can list its subnets."
            : "This network has no subnet, so its servers get no address."
        }
        actions={(row) =>
          mayChange(row.subnet.project_id)
            ? [
                { label: "Edit", run: () => openDialog(<EditSubnetDialog subnet={row.subnet} />) },
                { ...deleteAction(`${subnetsUrl}/${row.id}`, row), disabled: usedBy(holders(row.subnet), n) },
              ]
            : []
        }
        columns={[
          { title: "Range", cell: ({ subnet }) => <code>{subnet.cidr}</code> },
          { title: "Name", optional: true, cell: ({ subnet }) => subnet.name && nameOf(subnet) },
          { title: "Gateway", cell: ({ subnet }) => <code>{subnet.gateway_ip ?? "–"}</code> },
          {
            title: "Assigns",
            optional: true,
            cell: ({ subnet }) => (
              <Lines
                items={subnet.allocation_pools.map((p) => (
                  <code>
                    {p.start} – {p.end}
                  </code>
                ))}
              />
            ),
          },
          { title: "DHCP", optional: true, cell: ({ subnet }) => (subnet.enable_dhcp ? "On" : "Off") },
          {
            title: "DNS",
            optional: true,
            cell: ({ subnet }) => (
              <Lines
                items={subnet.dns_nameservers.map((a) => (
                  <code>{a}</code>
                ))}
              />
            ),
          },
        ]}
      />
    </Section>
  );
}

function roleOf({ device_owner: owner }: Port): string {
  const roles: Record<string, string> = {
    "": "Not attached",
    Octavia: "Load balancer",
    "network:router_interface": "Router interface",
    "network:router_gateway": "Router gateway",
    "network:floatingip": "Floating IP",
  };
  return owner.startsWith("compute:") ? "Server" : Object.hasOwn(roles, owner) ? String(roles[owner]) : owner;
}

function Ports({ n }: { n: Networking }) {
  const mayChange = useMayChange();
  const deleteAction = useDeleteAction("port", "ports");
  const address = (port: Port) => addressesOf(port)[0] ?? "";
  return (
    <Section title="Connections">
      <Table
        label="Connections"
        rows={n.ports.toSorted((a, b) => natural.compare(address(a), address(b)))}
        empty="Nothing is connected to this network."
        actions={(port) => [
          !port.device_id &&
            mayChange(port.project_id) &&
            deleteAction(`${portsUrl}/${port.id}`, { id: port.id, name: portName(port) }),
        ]}
        columns={[
          {
            title: "Address",
            cell: (port) => (
              <Lines
                items={addressesOf(port).map((ip) => (
                  <code>{ip}</code>
                ))}
              />
            ),
          },
          { title: "Used by", cell: (port) => <DeviceLink port={port} n={n} /> },
          { title: "Kind", optional: true, cell: roleOf },
          { title: "MAC", optional: true, cell: (port) => <code>{port.mac_address}</code> },
          { title: "Status", optional: true, cell: (port) => <Status value={port.status} /> },
        ]}
      />
    </Section>
  );
}
