import { useState } from "react";
import { useNavigate } from "react-router";
import { api, loadBalancer } from "../../api/client";
import {
  CheckField,
  FieldGroup,
  FormDialog,
  SelectField,
  TextField,
  type FormValues,
} from "../../components";
import { byName, optionsOf } from "../../components/objects";
import { nameOf } from "../../format";
import { balancersUrl, deviceOf, subnetLabel, usableSubnets, type Balancer, type Networking } from "./model";
import "./balancer.css";

export const listenersUrl = `${loadBalancer}/listeners`;
export const poolsUrl = `${loadBalancer}/pools`;
export const monitorsUrl = `${loadBalancer}/healthmonitors`;

const algorithms: Record<string, string> = {
  ROUND_ROBIN: "Round robin",
  SOURCE_IP: "By client address",
  SOURCE_IP_PORT: "By client address and port",
};

/** Also has the algorithm that needs HAProxy, which the dialogs do not offer. */
export const algorithmNames: Record<string, string> = {
  ...algorithms,
  LEAST_CONNECTIONS: "Fewest connections",
};

const checks: Record<string, string[]> = {
  TCP: ["TCP", "HTTP", "HTTPS", "TLS-HELLO", "PING"],
  UDP: ["UDP-CONNECT", "TCP", "HTTP"],
};

const portRange = { type: "number", min: 1, max: 65535 };

function asOptions(values: string[]) {
  return values.map((value) => ({ value, label: value }));
}

/** Offers the servers on a subnet, and a field for any other address. */
function MemberFields({
  n,
  subnetId,
  portRequired,
}: {
  n: Networking;
  subnetId: string;
  portRequired?: boolean;
}) {
  const candidates = n.ports.flatMap((port) => {
    const device = deviceOf(port, n);
    const addresses = port.fixed_ips.filter((ip) => device?.area === "servers" && ip.subnet_id === subnetId);
    return addresses.map((ip) => ({ id: ip.ip_address, name: nameOf(device?.object ?? port) }));
  });
  return (
    <>
      <FieldGroup label="Members">
        <div className="member-choices">
          {candidates.length === 0 && <p className="muted">No server is on this subnet.</p>}
          {byName(candidates).map(({ id, name }) => (
            <CheckField key={`${subnetId} ${id}`} name="member" value={id} label={`${name} (${id})`} />
          ))}
        </div>
      </FieldGroup>
      <div className="field-row">
        <TextField label="Other addresses" name="addresses" placeholder="Optional" />
        <TextField
          label="Member port"
          name="memberPort"
          {...portRange}
          required={portRequired}
          placeholder={portRequired ? "" : "The listener's port"}
        />
      </div>
    </>
  );
}

function membersFrom(v: FormValues) {
  const addresses = new Set([
    ...v.all("member"),
    ...v
      .text("addresses")
      .split(/[\s,;]+/)
      .filter(Boolean),
  ]);
  return [...addresses].map((address) => ({
    address,
    protocol_port: v.number("memberPort") ?? v.number("port"),
  }));
}

function MonitorFields({ protocol, optional }: { protocol: string; optional?: boolean }) {
  const types = checks[protocol] ?? checks.TCP ?? [];
  const [type, setType] = useState(types[0] ?? "");
  return (
    <div className="field-row">
      <SelectField
        label="Health check"
        name="check"
        options={[...asOptions(types), ...(optional ? [{ value: "", label: "None" }] : [])]}
        value={type}
        onChange={({ target }) => setType(target.value)}
      />
      {type.startsWith("HTTP") && <TextField label="Path" name="path" defaultValue="/" required />}
      {type && (
        <TextField label="Interval (seconds)" name="delay" type="number" min={1} defaultValue={5} required />
      )}
    </div>
  );
}

function monitorFrom(v: FormValues) {
  const delay = v.number("delay");
  return (
    delay && {
      type: v.text("check"),
      url_path: v.optional("path"),
      delay,
      timeout: Math.min(3, delay),
      max_retries: 1,
    }
  );
}

function ListenerFields({ n, subnetId }: { n: Networking; subnetId: string }) {
  const [protocol, setProtocol] = useState("TCP");
  return (
    <>
      <div className="field-row">
        <SelectField
          label="Protocol"
          name="protocol"
          options={asOptions(Object.keys(checks))}
          value={protocol}
          onChange={({ target }) => setProtocol(target.value)}
        />
        <TextField label="Port" name="port" {...portRange} required defaultValue={80} />
        <SelectField
          label="Algorithm"
          name="algorithm"
          options={Object.entries(algorithms).map(([value, label]) => ({ value, label }))}
        />
      </div>
      <MemberFields n={n} subnetId={subnetId} />
      <MonitorFields key={protocol} protocol={protocol} optional />
    </>
  );
}

/** Returns a listener with its pool, members and monitor, which the API creates in one step. */
function listenerFrom(v: FormValues) {
  const protocol = v.text("protocol");
  const name = `${protocol.toLowerCase()}-${v.text("port")}`;
  const pool = {
    name,
    protocol,
    lb_algorithm: v.text("algorithm"),
    members: membersFrom(v),
    healthmonitor: monitorFrom(v),
  };
  return { name, protocol, protocol_port: v.number("port"), default_pool: pool };
}

export function CreateBalancerDialog({ n, projectId }: { n: Networking; projectId: string }) {
  const navigate = useNavigate();
  const subnets = optionsOf(usableSubnets(n, projectId), (subnet) => subnetLabel(subnet, n));
  const [subnetId, setSubnetId] = useState(subnets[0]?.value);
  const submit = async (v: FormValues) => {
    const body = {
      loadbalancer: { name: v.text("name"), vip_subnet_id: subnetId, listeners: [listenerFrom(v)] },
    };
    const { loadbalancer } = await api.post<{ loadbalancer: Balancer }>(balancersUrl, body);
    await navigate(`/load-balancers/${loadbalancer.id}`);
  };
  return (
    <FormDialog title="Create load balancer" submitLabel="Create" wide onSubmit={submit} disabled={!subnetId}>
      {subnetId ? (
        <>
          <div className="field-row">
            <TextField label="Name" name="name" required />
            <SelectField
              label="Subnet"
              options={subnets}
              value={subnetId}
              onChange={({ target }) => setSubnetId(target.value)}
            />
          </div>
          <ListenerFields n={n} subnetId={subnetId} />
        </>
      ) : (
        <p>A load balancer needs a subnet. Create a network first.</p>
      )}
    </FormDialog>
  );
}

export function AddListenerDialog({ balancer, n }: { balancer: Balancer; n: Networking }) {
  const submit = (v: FormValues) =>
    api.post(listenersUrl, { listener: { loadbalancer_id: balancer.id, ...listenerFrom(v) } });
  return (
    <FormDialog title="Add listener" submitLabel="Add" wide onSubmit={submit}>
      <ListenerFields n={n} subnetId={balancer.vip_subnet_id} />
    </FormDialog>
  );
}

interface AddMembersProps {
  poolId: string;
  existing: { address: string; protocol_port: number }[];
  subnetId: string;
  n: Networking;
}

export function AddMembersDialog({ poolId, existing, subnetId, n }: AddMembersProps) {
  const submit = (v: FormValues) => {
    // A batch update would reset the weight and state of a member that the pool already has.
    const members = membersFrom(v).filter(
      (m) => !existing.some((e) => e.address === m.address && e.protocol_port === m.protocol_port),
    );
    if (members.length === 0) throw new Error("Choose a server or give an address that is not a member yet.");
    return api.put(`${poolsUrl}/${poolId}/members?additive_only=true`, { members });
  };
  return (
    <FormDialog title="Add members" submitLabel="Add" onSubmit={submit}>
      <MemberFields n={n} subnetId={subnetId} portRequired />
    </FormDialog>
  );
}

export function AddMonitorDialog({ poolId, protocol }: { poolId: string; protocol: string }) {
  return (
    <FormDialog
      title="Add health check"
      submitLabel="Add"
      onSubmit={(v) => api.post(monitorsUrl, { healthmonitor: { pool_id: poolId, ...monitorFrom(v) } })}
    >
      <MonitorFields protocol={protocol} />
    </FormDialog>
  );
}
