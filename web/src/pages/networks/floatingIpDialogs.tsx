import { api } from "../../api/client";
import { FormDialog, SelectField, TextField, type FormValues, type Option } from "../../components";
import { optionsOf } from "../../components/objects";
import { nameOf } from "../../format";
import {
  deviceOf,
  externalNetworkOf,
  externalNetworks,
  floatingIpsUrl,
  isFree,
  named,
  type FloatingIp,
  type Networking,
  type Port,
} from "./model";
import { portsIn } from "./ranges";

/** Lists the project's IPv4 addresses that a floating IP can lead to. A value is "PORT ADDRESS". */
function targets(n: Networking, projectId: string): Option[] {
  const ports = n.ports.filter(
    (port) => port.project_id === projectId && !port.device_owner.startsWith("network:"),
  );
  const addresses = ports.flatMap((port) => {
    const owner = nameOf(deviceOf(port, n)?.object ?? { id: port.id, name: port.name || "Unattached port" });
    return port.fixed_ips
      .filter((ip) => !ip.ip_address.includes(":"))
      .map((ip) => ({ id: `${port.id} ${ip.ip_address}`, name: `${owner} (${ip.ip_address})` }));
  });
  return optionsOf(addresses);
}

/** The targets that have no floating IP yet. */
function freeTargets(n: Networking, projectId: string): Option[] {
  const taken = new Set(n.floatingIps.map((ip) => `${ip.port_id} ${ip.fixed_ip_address}`));
  return targets(n, projectId).filter(({ value }) => !taken.has(value));
}

function TargetField({ options, optional }: { options: Option[]; optional?: boolean }) {
  return (
    <SelectField
      label="Server or load balancer"
      name="target"
      required={!optional}
      options={[{ value: "", label: optional ? "None yet" : "Choose…" }, ...options]}
      hint="Its network needs a router with a gateway on the external network."
    />
  );
}

function targetFrom(v: FormValues) {
  const [port_id, fixed_ip_address] = v.optional("target")?.split(" ") ?? [];
  return { port_id, fixed_ip_address };
}

export function AllocateDialog({ n, projectId }: { n: Networking; projectId: string }) {
  const options = optionsOf(externalNetworks(n));
  const submit = (v: FormValues) =>
    api.post(floatingIpsUrl, {
      floatingip: {
        floating_network_id: v.text("network"),
        description: v.text("description"),
        ...targetFrom(v),
      },
    });
  return (
    <FormDialog
      title="Allocate floating IP"
      submitLabel="Allocate"
      onSubmit={submit}
      disabled={options.length === 0}
    >
      {options.length === 0 ? (
        <p>Floating IPs come from an external network, and there is none. An administrator can create one.</p>
      ) : (
        <>
          <SelectField label="External network" name="network" options={options} />
          <TargetField options={freeTargets(n, projectId)} optional />
          <TextField label="Description" name="description" />
        </>
      )}
    </FormDialog>
  );
}

export function AssociateDialog({ ip, n }: { ip: FloatingIp; n: Networking }) {
  return (
    <FormDialog
      title={`Associate ${ip.floating_ip_address}`}
      submitLabel="Associate"
      onSubmit={(v) => api.put(`${floatingIpsUrl}/${ip.id}`, { floatingip: targetFrom(v) })}
    >
      <TargetField options={freeTargets(n, ip.project_id)} />
    </FormDialog>
  );
}

/** Gives a port one of the project's unused floating IPs, or a new one. */
export function AddFloatingIpDialog({
  port,
  n,
}: {
  port: Pick<Port, "id" | "network_id" | "project_id">;
  n: Networking;
}) {
  const external = externalNetworkOf(port.network_id, n);
  const unused = n.floatingIps.filter((ip) => isFree(ip) && ip.floating_network_id === external);
  const submit = (v: FormValues) =>
    v.text("ip")
      ? api.put(`${floatingIpsUrl}/${v.text("ip")}`, { floatingip: { port_id: port.id } })
      : api.post(floatingIpsUrl, {
          floatingip: { floating_network_id: external, port_id: port.id, project_id: port.project_id },
        });
  return (
    <FormDialog title="Add floating IP" submitLabel="Add" onSubmit={submit} disabled={!external}>
      {external ? (
        <SelectField
          label="Address"
          name="ip"
          options={[{ value: "", label: "Allocate a new address" }, ...optionsOf(unused.map(named))]}
        />
      ) : (
        <p>The network has no router with an external gateway. Create one first.</p>
      )}
    </FormDialog>
  );
}

export function ForwardPortDialog({ ip, n }: { ip: FloatingIp; n: Networking }) {
  const submit = (v: FormValues) => {
    const { port_id, fixed_ip_address } = targetFrom(v);
    const range = (name: string) => v.text(name) && portsIn(v.text(name)).join(":");
    return api.post(`${floatingIpsUrl}/${ip.id}/port_forwardings`, {
      port_forwarding: {
        protocol: v.text("protocol"),
        external_port_range: range("external"),
        internal_port_range: range("internal") || range("external"),
        internal_port_id: port_id,
        internal_ip_address: fixed_ip_address,
      },
    });
  };
  return (
    <FormDialog title={`Forward a port of ${ip.floating_ip_address}`} submitLabel="Add" onSubmit={submit}>
      <div className="field-row">
        <SelectField
          label="Protocol"
          name="protocol"
          options={["tcp", "udp"].map((value) => ({ value, label: value.toUpperCase() }))}
        />
        <TextField label="External port" name="external" required placeholder="2222 or 8000-8009" />
      </div>
      <TargetField options={targets(n, ip.project_id)} />
      <TextField label="Internal port" name="internal" placeholder="The same" />
    </FormDialog>
  );
}
