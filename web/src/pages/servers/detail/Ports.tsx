import { Link } from "react-router";
import { api, getAll, network } from "../../../api/client";
import { poll } from "../../../api/query";
import { useSession } from "../../../auth/session";
import {
  Badge,
  Button,
  CheckField,
  FieldGroup,
  FormDialog,
  Loaded,
  mergeEdit,
  openDialog,
  Section,
  Status,
  Table,
  TextField,
  type FormValues,
} from "../../../components";
import { DialogButton } from "../../../components/objects";
import { addressesOf, type Port as NetworkPort } from "../../networks/model";
import { ChoiceField } from "../ChoiceField";
import * as choices from "../choices";
import { Dash, LinkTo } from "../display";
import { serverPath, type Server } from "../server";
import { useDevices } from "./devices";
import { NicDialog } from "./NicDialog";

interface FloatingIp {
  id: string;
  floating_ip_address: string;
  port_id: string | null;
}

export interface Port extends NetworkPort {
  admin_state_up: boolean;
  "kilonova:nic_model"?: string;
  name: string;
  number: number;
  security_groups: string[];
  floating: FloatingIp[];
}

const floatingIps = `${network}/floatingips`;

/** Reads the server's ports in the order of its NICs, each named by its first address. */
async function loadPorts(serverId: string): Promise<Port[]> {
  const ports = await getAll<Port>(`${network}/ports?device_id=${serverId}`, "ports");
  const nics = await getAll<{ port_id: string }>(
    `${serverPath(serverId)}/os-interface`,
    "interfaceAttachments",
  );
  return Promise.all(
    nics
      .flatMap((nic) => ports.filter(({ id }) => id === nic.port_id))
      .map(async (port, i) => ({
        ...port,
        number: i + 1,
        name: addressesOf(port)[0] ?? port.mac_address,
        floating: await getAll<FloatingIp>(`${floatingIps}?port_id=${port.id}`, "floatingips"),
      })),
  );
}

export const usePorts = (server: Server) =>
  choices.useLoad(["ports", server.id], () => loadPorts(server.id), poll.fast);

export function Ports({ server }: { server: Server }) {
  const { canWrite, isAdmin, project } = useSession();
  const query = usePorts(server);
  const usual = useDevices(server).data?.devices.nic_model;
  const modelOf = (port: Port) => port["kilonova:nic_model"] ?? usual;
  const networks = choices.useLoad(["networks"], choices.loadNetworks, poll.slow).data;
  const groups = choices.useLoad(["security groups"], choices.loadSecurityGroups, poll.slow).data;
  const mayUnfilter = (port: Port) => {
    const net = networks?.find(({ id }) => id === port.network_id);
    return (
      isAdmin || (net?.project_id === project.id && !(net["kilonova:unmanaged"] && net.port_security_enabled))
    );
  };
  const actions = (port: Port) => [
    !!modelOf(port) && {
      label: "Edit",
      run: () => openDialog(<NicDialog server={server} port={port} model={modelOf(port)} />),
    },
    {
      label: "Edit security groups",
      disabled: !port.port_security_enabled && "This NIC is unfiltered.",
      run: () => openDialog(<EditGroups server={server} port={port} />),
    },
    mayUnfilter(port) &&
      (port.port_security_enabled
        ? { label: "Make unfiltered", run: () => openDialog(<Unfilter port={port} />) }
        : { label: "Filter again", run: () => openDialog(<EditGroups server={server} port={port} />) }),
    port.floating.length === 0 &&
      port.fixed_ips.length > 0 && {
        label: "Add floating IP",
        run: () => openDialog(<AddFloatingIp server={server} port={port} />),
      },
    ...port.floating.map((ip) => ({
      label: `Remove ${ip.floating_ip_address}`,
      run: () => openDialog(<RemoveFloatingIp ip={ip} />),
    })),
    { label: "Detach", danger: true, run: () => openDialog(<Detach server={server} port={port} />) },
  ];
  return (
    <Section
      title="NICs and addresses"
      actions={canWrite && <Button onClick={() => openDialog(<Attach server={server} />)}>Add NIC</Button>}
    >
      <Loaded query={query}>
        {(ports) => (
          <Table
            label="NICs"
            rows={ports}
            empty="The server has no NIC, so it is not connected to any network."
            actions={canWrite ? actions : undefined}
            columns={[
              { title: "NIC", cell: (p) => p.number },
              {
                title: "Network",
                cell: (p) => <LinkTo area="networks" id={p.network_id} among={networks} />,
              },
              { title: "Addresses", cell: (p) => <Lines lines={addressesOf(p)} /> },
              {
                title: "Floating IP",
                cell: (p) => <Lines lines={p.floating.map((ip) => ip.floating_ip_address)} />,
              },
              {
                title: "Security groups",
                optional: true,
                cell: (p) => (
                  <span className="row">
                    {p.security_groups.map((id) => (
                      <LinkTo key={id} area="security-groups" id={id} among={groups} />
                    ))}
                    {p.security_groups.length === 0 && (p.port_security_enabled ? "None" : "Not filtered")}
                  </span>
                ),
              },
              {
                title: "Device",
                optional: true,
                cell: (p) => <Lines lines={[modelOf(p) ?? "", p.mac_address]} />,
              },
              {
                title: "Status",
                optional: true,
                cell: (p) => (p.admin_state_up ? <Status value={p.status} /> : <Badge>Disconnected</Badge>),
              },
              canWrite && {
                title: "Change",
                optional: true,
                sort: false,
                cell: (p) => (
                  <DialogButton
                    small
                    disabled={!modelOf(p)}
                    dialog={<NicDialog server={server} port={p} model={modelOf(p)} />}
                  >
                    Edit NIC {p.number}
                  </DialogButton>
                ),
              },
            ]}
          />
        )}
      </Loaded>
    </Section>
  );
}

function Lines({ lines }: { lines: string[] }) {
  if (lines.length === 0) return <Dash />;
  return lines.map((line) => (
    <div key={line} className="mono">
      {line}
    </div>
  ));
}

function Attach({ server }: { server: Server }) {
  const load = async () =>
    choices.optionsOf(choices.connectable(await choices.loadNetworks(), server.tenant_id));
  const attach = (v: FormValues) =>
    api.post(`${serverPath(server.id)}/os-interface`, {
      interfaceAttachment: {
        net_id: v.raw("network"),
        fixed_ips: v.text("address") ? [{ ip_address: v.text("address") }] : undefined,
      },
    });
  return (
    <FormDialog title="Add NIC" submitLabel="Add" onSubmit={attach}>
      <ChoiceField
        label="Network"
        name="network"
        load={load}
        empty={<Link to="/networks">There is no network with a subnet. Create one first.</Link>}
      />
      <TextField label="IP address" name="address" hint="Leave it empty to get a free address." />
    </FormDialog>
  );
}

interface PortProps {
  server: Server;
  port: Port;
}

function Detach({ server, port }: PortProps) {
  const detach = () => api.delete(`${serverPath(server.id)}/os-interface/${port.id}`);
  return (
    <FormDialog title="Detach NIC" submitLabel="Detach" danger onSubmit={detach}>
      <p>
        The server loses the address <strong>{port.name}</strong>. The port is deleted, unless it was created
        separately.
      </p>
    </FormDialog>
  );
}

function Unfilter({ port }: { port: Port }) {
  const save = () =>
    api.put(`${network}/ports/${port.id}`, {
      port: { port_security_enabled: false, security_groups: [], allowed_address_pairs: [] },
    });
  return (
    <FormDialog
      title={`Make NIC ${port.number} unfiltered`}
      submitLabel="Make unfiltered"
      danger
      onSubmit={save}
    >
      <p>
        A firewall or a DHCP server needs this. The guest can then send from any address, and so pose as any
        machine on the network. The NIC loses its security groups and allowed addresses.
      </p>
    </FormDialog>
  );
}

/** Saving also turns the port's security on. */
function EditGroups({ server, port }: PortProps) {
  const query = choices.useLoad(["security groups"], choices.loadSecurityGroups, poll.never);
  const save = async (v: FormValues) => {
    const url = `${network}/ports/${port.id}`;
    if (!port.port_security_enabled)
      return api.put(url, { port: { security_groups: v.all("group"), port_security_enabled: true } });
    if (!v.edited("group")) return;
    const present = (await api.get<{ port: Port }>(url)).port.security_groups;
    return api.put(url, {
      port: { security_groups: mergeEdit(port.security_groups, v.all("group"), present) },
    });
  };
  // The port keeps a group that is no longer shared with the project, unless the user unchecks it.
  const offered = (all: choices.Shareable[]) => {
    const usable = choices.usableBy(all, server.tenant_id);
    const others = port.security_groups.filter((id) => !usable.some((group) => group.id === id));
    return [...usable, ...others.map((id) => all.find((group) => group.id === id) ?? { id, name: "" })];
  };
  return (
    <FormDialog
      title={`Security groups of ${port.name}`}
      submitLabel="Save"
      disabled={!query.data}
      onSubmit={save}
    >
      <Loaded query={query}>
        {(all) => (
          <FieldGroup label="Allow the traffic of these groups">
            {choices.optionsOf(offered(all)).map(({ value, label }) => (
              <CheckField
                key={value}
                label={label}
                name="group"
                value={value}
                defaultChecked={
                  port.port_security_enabled ? port.security_groups.includes(value) : label === "default"
                }
              />
            ))}
          </FieldGroup>
        )}
      </Loaded>
    </FormDialog>
  );
}

function AddFloatingIp({ server, port }: PortProps) {
  const load = async () => {
    const owned = await getAll<FloatingIp>(`${floatingIps}?project_id=${server.tenant_id}`, "floatingips");
    const external = (await choices.loadNetworks()).filter((n) => n["router:external"]);
    return [
      ...owned
        .filter((ip) => !ip.port_id)
        .map((ip) => ({ value: `ip ${ip.id}`, label: ip.floating_ip_address })),
      ...choices
        .optionsOf(external)
        .map((n) => ({ value: `new ${n.value}`, label: `A new address from ${n.label}` })),
    ];
  };
  const add = (v: FormValues) => {
    const [kind, id] = v.raw("address").split(" ");
    if (kind === "ip") return api.put(`${floatingIps}/${id}`, { floatingip: { port_id: port.id } });
    return api.post(floatingIps, {
      floatingip: { floating_network_id: id, port_id: port.id, project_id: server.tenant_id },
    });
  };
  return (
    <FormDialog title={`Add a floating IP to ${port.name}`} submitLabel="Add" onSubmit={add}>
      <ChoiceField label="Floating IP" name="address" load={load} empty="There is no external network." />
    </FormDialog>
  );
}

function RemoveFloatingIp({ ip }: { ip: FloatingIp }) {
  const remove = () => api.put(`${floatingIps}/${ip.id}`, { floatingip: { port_id: null } });
  return (
    <FormDialog title="Remove floating IP" submitLabel="Remove" onSubmit={remove}>
      <p>
        The server is no longer reachable at <strong>{ip.floating_ip_address}</strong>. The project keeps the
        address.
      </p>
    </FormDialog>
  );
}
