// "Can A reach B?": the path of a packet, as `kilonova network trace` shows it.

import { useState } from "react";
import { api, network, withQuery } from "../../api/client";
import { useSession } from "../../auth/session";
import {
  Button,
  Dialog,
  Form,
  Loaded,
  Message,
  Notice,
  openDialog,
  SelectField,
  TextField,
  useCloseDialog,
  type FormValues,
  type Option,
} from "../../components";
import { optionsOf } from "../../components/objects";
import { natural } from "../../components/sorting";
import { nameOf, printable } from "../../format";
import { addressesOf, useNetworking, type Networking } from "./model";

interface Trace {
  steps: string[];
  verdict: "delivered" | "dropped" | "partial" | "leaves";
  reason: string;
}

const answers = {
  delivered: { tone: "good", text: "Yes." },
  dropped: { tone: "bad", text: "No." },
  partial: { tone: "warn", text: "Not always." },
  leaves: { tone: "neutral", text: "Nothing in the cluster stops it." },
} as const;

/** Lists the project's addresses. Two networks can use the same one, so a value also has the ID of its port or floating IP. */
function destinations({ ports, servers, balancers, floatingIps }: Networking): Option[] {
  const option = (id: string, name: string, address: string) => ({
    value: `${address} ${id}`,
    label: `${name} (${address})`,
  });
  const ofServers = ports.flatMap((port) => {
    const server = servers.get(port.device_id);
    return server ? addressesOf(port).map((address) => option(port.id, nameOf(server), address)) : [];
  });
  return [
    ...ofServers.toSorted((a, b) => natural.compare(a.label, b.label)),
    ...balancers.map((b) => option(b.vip_port_id, `Load balancer ${nameOf(b)}`, b.vip_address)),
    ...floatingIps.map((ip) => option(ip.id, "Floating IP", ip.floating_ip_address)),
  ];
}

function Fields({ networking, from }: { networking: Networking; from?: string }) {
  const [to, setTo] = useState("");
  const [protocol, setProtocol] = useState("tcp");
  const choose = { value: "", label: "Choose…" };
  return (
    <>
      <div className="field-row">
        <SelectField
          label="From server"
          name="from"
          required
          defaultValue={from}
          options={[choose, ...optionsOf([...networking.servers.values()])]}
        />
        <SelectField
          label="To"
          name="to"
          required
          value={to}
          onChange={({ target }) => setTo(target.value)}
          options={[choose, { value: "other", label: "Another address" }, ...destinations(networking)]}
        />
      </div>
      {to === "other" && <TextField label="IP address" name="address" required />}
      <div className="field-row">
        <SelectField
          label="Protocol"
          name="protocol"
          value={protocol}
          onChange={({ target }) => setProtocol(target.value)}
          options={[
            { value: "tcp", label: "TCP" },
            { value: "udp", label: "UDP" },
            { value: "icmp", label: "Ping" },
          ]}
        />
        <TextField
          label="Port"
          name="port"
          type="number"
          min={1}
          max={65535}
          required
          defaultValue={22}
          disabled={protocol === "icmp"}
        />
      </div>
    </>
  );
}

function Result({ trace }: { trace: Trace }) {
  const { tone, text } = answers[trace.verdict];
  return (
    <>
      <Notice tone={tone}>
        <strong>{text}</strong> <Message text={printable(trace.reason)} />
      </Notice>
      <ol aria-label="Path of the packet" className="trace-steps">
        {trace.steps.map((step, i) => (
          <li key={i}>
            <Message text={printable(step)} />
          </li>
        ))}
      </ol>
    </>
  );
}

function TraceDialog({ from }: { from?: string }) {
  const close = useCloseDialog();
  const query = useNetworking(useSession().project.id);
  const [trace, setTrace] = useState<Trace>();
  const follow = async (v: FormValues) => {
    setTrace(undefined);
    const [address, target] = v.text("to").split(" ");
    const path = withQuery(`${network}/servers/${v.text("from")}/trace`, {
      address: v.optional("address") ?? address,
      target,
      protocol: v.text("protocol"),
      port: v.optional("port"),
    });
    setTrace((await api.get<{ trace: Trace }>(path)).trace);
  };
  return (
    <Dialog title="Can A reach B?" wide onClose={close}>
      <Form
        submitLabel="Check"
        disabled={!query.data}
        onSubmit={follow}
        onChange={() => setTrace(undefined)}
        secondary={<Button onClick={close}>Close</Button>}
      >
        <p className="muted">
          This follows a packet and its reply through security groups, routers and load balancers. Nothing is
          sent, so the guests' own firewalls and the physical network are not covered.
        </p>
        <Loaded query={query}>{(networking) => <Fields networking={networking} from={from} />}</Loaded>
        <div className="stack" aria-live="polite">
          {trace && <Result trace={trace} />}
        </div>
      </Form>
    </Dialog>
  );
}

/** Opens the dialog, for readers too. from is the ID of the server that it starts with. */
export function TraceButton({ from }: { from?: string }) {
  return <Button onClick={() => openDialog(<TraceDialog from={from} />)}>Can A reach B?</Button>;
}
