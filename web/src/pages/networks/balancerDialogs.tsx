import { useState } from "react";
import { useNavigate } from "react-router";
import { api } from "../../api/client";
import {
  CheckField,
  FieldGroup,
  FormDialog,
  Loaded,
  SelectField,
  TextField,
  type FormValues,
} from "../../components";
import { byName, optionsOf } from "../../components/objects";
import { nameOf } from "../../format";
import {
  listenersUrl,
  poolsFor,
  poolsUrl,
  speaksHttp,
  type Listener,
  type Monitor,
  type Pool,
} from "./balancerParts";
import { CertificateFields, withCertificate } from "./certificates";
import {
  balancersUrl,
  deviceOf,
  subnetLabel,
  usableSubnets,
  useNetworking,
  type Balancer,
  type Networking,
} from "./model";
import "./balancer.css";

export const protocolNames: Record<string, string> = {
  TCP: "TCP",
  UDP: "UDP",
  HTTP: "HTTP",
  TERMINATED_HTTPS: "HTTPS (terminated)",
  HTTPS: "HTTPS (passed through)",
};

export const algorithmNames: Record<string, string> = {
  ROUND_ROBIN: "Round robin",
  LEAST_CONNECTIONS: "Fewest connections",
  SOURCE_IP: "By client address",
  SOURCE_IP_PORT: "By client address and port",
};

const proxyProtocols: Record<string, string> = { "": "Off", PROXY: "Version 1", PROXYV2: "Version 2" };

const checks: Record<string, string[]> = {
  TCP: ["TCP", "HTTP", "HTTPS", "TLS-HELLO", "PING"],
  UDP: ["UDP-CONNECT", "TCP", "HTTP"],
};

export const portRange = { type: "number", min: 1, max: 65535 };

function asOptions(values: string[]) {
  return values.map((value) => ({ value, label: value }));
}

export function labelledOptions(labels: Record<string, string>) {
  return Object.entries(labels).map(([value, label]) => ({ value, label }));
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
    const addresses = port.fixed_ips.filter(
      (ip) => n.servers.has(port.device_id) && ip.subnet_id === subnetId,
    );
    return addresses.map((ip) => ({
      id: ip.ip_address,
      server: port.device_id,
      name: nameOf(device?.object ?? port),
    }));
  });
  return (
    <>
      <FieldGroup label="Members">
        <div className="member-choices">
          {candidates.length === 0 && <p className="muted">No server is on this subnet.</p>}
          {byName(candidates).map(({ id, server, name }) => (
            <CheckField
              key={`${subnetId} ${id}`}
              name="member"
              value={`${id} ${server}`}
              label={`${name} (${id})`}
            />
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
  const servers = new Map(v.all("member").map((choice) => choice.split(" ") as [string, string]));
  const addresses = new Set([
    ...servers.keys(),
    ...v
      .text("addresses")
      .split(/[\s,;]+/)
      .filter(Boolean),
  ]);
  return [...addresses].map((address) => ({
    address,
    protocol_port: v.number("memberPort") ?? v.number("port"),
    "kilonova:server_id": servers.get(address),
  }));
}

interface MonitorProps {
  protocol: string;
  optional?: boolean;
  current?: Monitor;
}

export function MonitorFields({ protocol, optional, current }: MonitorProps) {
  const types = [...new Set([...(checks[protocol] ?? checks.TCP ?? []), ...(current ? [current.type] : [])])];
  const [type, setType] = useState(current?.type ?? types[0] ?? "");
  return (
    <div className="field-row">
      <SelectField
        label="Health check"
        name="check"
        options={[...asOptions(types), ...(optional ? [{ value: "", label: "None" }] : [])]}
        value={type}
        onChange={({ target }) => setType(target.value)}
      />
      {type.startsWith("HTTP") && (
        <TextField label="Path" name="path" defaultValue={current?.url_path ?? "/"} required />
      )}
      {type && (
        <TextField
          label="Interval (seconds)"
          name="delay"
          type="number"
          min={1}
          defaultValue={current?.delay ?? 5}
          required
        />
      )}
    </div>
  );
}

export function monitorFrom(v: FormValues) {
  const [delay, path] = [v.number("delay"), v.optional("path")];
  if (path && !/^\/[!-~]*$/.test(path)) throw new Error("Give a path such as /healthz, without spaces.");
  return (
    delay && {
      type: v.text("check"),
      url_path: path,
      delay,
      timeout: v.number("timeout") ?? Math.min(3, delay),
      max_retries: v.number("rise") ?? 1,
      max_retries_down: v.number("fall"),
    }
  );
}

export function AlgorithmField({ protocol, current }: { protocol: string; current?: string }) {
  const options = labelledOptions(algorithmNames).filter(
    ({ value }) => protocol !== "UDP" || value !== "LEAST_CONNECTIONS",
  );
  return <SelectField label="Algorithm" name="algorithm" options={options} defaultValue={current} />;
}

/** Returns the form's port, unless another listener has it. */
export function freePort(v: FormValues, protocol: string, others: Listener[]): number | undefined {
  const port = v.number("port");
  if (others.some((l) => l.protocol_port === port && (l.protocol === "UDP") === (protocol === "UDP")))
    throw new Error(`Another listener has the port ${port}.`);
  return port;
}

function ListenerFields({ n, subnetId, pools = [] }: { n: Networking; subnetId: string; pools?: Pool[] }) {
  const [chosen, setChosen] = useState("");
  const [protocol, setProtocol] = useState("TCP");
  const [port, setPort] = useState<string>();
  const terminates = protocol === "TERMINATED_HTTPS";
  const usable = poolsFor(protocol, pools);
  const pool = usable.find(({ id }) => id === chosen)?.id ?? "";
  return (
    <>
      <div className="field-row">
        <SelectField
          label="Protocol"
          name="protocol"
          options={labelledOptions(protocolNames)}
          value={protocol}
          onChange={({ target }) => setProtocol(target.value)}
        />
        <TextField
          label="Port"
          name="port"
          {...portRange}
          required
          value={port ?? (protocol.endsWith("HTTPS") ? 443 : 80)}
          onChange={({ target }) => setPort(target.value)}
        />
        {usable.length > 0 && (
          <SelectField
            label="Pool"
            name="pool"
            options={[{ value: "", label: "A new pool" }, ...optionsOf(usable)]}
            value={pool}
            onChange={({ target }) => setChosen(target.value)}
          />
        )}
        {!pool && <AlgorithmField protocol={protocol} />}
      </div>
      {terminates && <CertificateFields />}
      {!pool && <PoolFields n={n} subnetId={subnetId} protocol={protocol} />}
    </>
  );
}

function PoolFields({ n, subnetId, protocol }: { n: Networking; subnetId: string; protocol: string }) {
  return (
    <>
      <MemberFields n={n} subnetId={subnetId} portRequired={protocol === "TERMINATED_HTTPS"} />
      <MonitorFields key={protocol} protocol={protocol} optional />
      {protocol !== "UDP" && (
        <SelectField
          label="PROXY protocol"
          name="proxy"
          options={labelledOptions(proxyProtocols)}
          hint={
            speaksHttp(protocol)
              ? "Without it, members get plain HTTP with the client's address in X-Forwarded-For."
              : "It tells members the client's address. They must expect it."
          }
        />
      )}
      {speaksHttp(protocol) && (
        <CheckField label="Keep a browser with one member, by a cookie" name="cookie" />
      )}
    </>
  );
}

/** Returns a listener with its pool, members and monitor, which the API creates in one step. */
function listenerFrom(v: FormValues, certificate: object, listeners: Listener[] = [], pools: Pool[] = []) {
  const protocol = v.text("protocol");
  const http = speaksHttp(protocol);
  const name = `${protocol.replace("TERMINATED_", "").toLowerCase()}-${v.text("port")}`;
  let poolName = name;
  for (let i = 2; pools.some((p) => p.name === poolName); i++) poolName = `${name}-${i}`;
  const pool = {
    name: poolName,
    protocol: v.optional("proxy") ?? (http ? "HTTP" : protocol),
    lb_algorithm: v.text("algorithm"),
    session_persistence: v.checked("cookie") ? { type: "HTTP_COOKIE" } : undefined,
    members: membersFrom(v),
    healthmonitor: monitorFrom(v),
  };
  return {
    name,
    protocol,
    protocol_port: freePort(v, protocol, listeners),
    insert_headers: http ? { "X-Forwarded-For": "true", "X-Forwarded-Proto": "true" } : undefined,
    ...(v.text("pool") ? { default_pool_id: v.text("pool") } : { default_pool: pool }),
    ...certificate,
  };
}

export function CreateBalancerDialog({ n, projectId }: { n: Networking; projectId: string }) {
  const navigate = useNavigate();
  const subnets = optionsOf(usableSubnets(n, projectId), (subnet) => subnetLabel(subnet, n));
  const [subnetId, setSubnetId] = useState(subnets[0]?.value);
  const withServers = useNetworking(projectId);
  const submit = async (v: FormValues) => {
    const { loadbalancer } = await withCertificate(v, (certificate) =>
      api.post<{ loadbalancer: Balancer }>(balancersUrl, {
        loadbalancer: {
          name: v.text("name"),
          vip_subnet_id: subnetId,
          listeners: [listenerFrom(v, certificate)],
        },
      }),
    );
    await navigate(`/load-balancers/${loadbalancer.id}`);
  };
  return (
    <FormDialog
      title="Create load balancer"
      submitLabel="Create"
      wide
      onSubmit={submit}
      disabled={!subnetId || !withServers.data}
    >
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
          <Loaded query={withServers}>{(all) => <ListenerFields n={all} subnetId={subnetId} />}</Loaded>
        </>
      ) : (
        <p>A load balancer needs a subnet. Create a network first.</p>
      )}
    </FormDialog>
  );
}

interface AddListenerProps {
  balancer: Balancer;
  n: Networking;
  listeners: Listener[];
  pools: Pool[];
}

export function AddListenerDialog({ balancer, n, listeners, pools }: AddListenerProps) {
  const submit = (v: FormValues) =>
    withCertificate(v, (certificate) =>
      api.post(listenersUrl, {
        listener: { loadbalancer_id: balancer.id, ...listenerFrom(v, certificate, listeners, pools) },
      }),
    );
  return (
    <FormDialog title="Add listener" submitLabel="Add" wide onSubmit={submit}>
      <ListenerFields n={n} subnetId={balancer.vip_subnet_id} pools={pools} />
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
