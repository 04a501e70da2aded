// The dialogs that change the parts of a load balancer.

import { api } from "../../api/client";
import { CheckField, FormDialog, SelectField, TextField, type FormValues } from "../../components";
import { optionsOf } from "../../components/objects";
import { nameOf } from "../../format";
import { AlgorithmField, freePort, MonitorFields, monitorFrom, portRange } from "./balancerDialogs";
import {
  endpointOf,
  listenersUrl,
  monitorsUrl,
  poolsFor,
  poolsUrl,
  resumeWeight,
  withWeight,
  type Listener,
  type Member,
  type Monitor,
  type Pool,
} from "./balancerParts";

interface ListenerProps {
  listener: Listener;
  listeners: Listener[];
  pools: Pool[];
}

export function EditListenerDialog({ listener, listeners, pools }: ListenerProps) {
  const others = listeners.filter(({ id }) => id !== listener.id);
  const submit = async (v: FormValues) => {
    const changes = v.edits(
      {
        protocol_port: freePort(v, listener.protocol, others),
        default_pool_id: v.text("pool") || null,
        allowed_cidrs: v.text("clients").match(/[^\s,;]+/g),
        admin_state_up: v.checked("enabled"),
      },
      {
        protocol_port: ["port"],
        default_pool_id: ["pool"],
        allowed_cidrs: ["clients"],
        admin_state_up: ["enabled"],
      },
    );
    if (changes) await api.put(`${listenersUrl}/${listener.id}`, { listener: changes });
  };
  return (
    <FormDialog title="Edit listener" submitLabel="Save" onSubmit={submit}>
      <TextField
        label="Port"
        name="port"
        {...portRange}
        required
        defaultValue={listener.protocol_port}
        hint="A change ends the connections to the old port."
      />
      <SelectField
        label="Pool"
        name="pool"
        options={[...optionsOf(poolsFor(listener.protocol, pools)), { value: "", label: "None" }]}
        defaultValue={listener.default_pool_id ?? ""}
      />
      <TextField
        label="Allowed clients"
        name="clients"
        defaultValue={listener.allowed_cidrs?.join(", ")}
        placeholder="Any address"
        hint="Ranges such as 192.0.2.0/24, separated by commas."
      />
      <CheckField label="Accept connections" name="enabled" defaultChecked={listener.admin_state_up} />
    </FormDialog>
  );
}

export function EditPoolDialog({ pool }: { pool: Pool }) {
  const submit = async (v: FormValues) => {
    const changes = v.edits(
      { name: v.text("name"), lb_algorithm: v.text("algorithm") },
      { lb_algorithm: ["algorithm"] },
    );
    if (changes) await api.put(`${poolsUrl}/${pool.id}`, { pool: changes });
  };
  return (
    <FormDialog title={`Edit pool ${nameOf(pool)}`} submitLabel="Save" onSubmit={submit}>
      <TextField label="Name" name="name" required defaultValue={pool.name ?? ""} />
      <AlgorithmField protocol={pool.protocol} current={pool.lb_algorithm} />
    </FormDialog>
  );
}

/** A drained member stays drained, and gets the new weight when it is resumed. */
export function EditMemberDialog({ url, member }: { url: string; member: Member }) {
  const submit = async (v: FormValues) => {
    const changes = v.edits(
      { protocol_port: v.number("port"), backup: v.checked("backup"), admin_state_up: v.checked("enabled") },
      { protocol_port: ["port"], admin_state_up: ["enabled"] },
    );
    const now = v.edited("weight") && (await api.get<{ member: Member }>(url)).member;
    const weight = now && withWeight(now, v.number("weight") ?? 1, now.weight === 0);
    if (changes || weight) await api.put(url, { member: { ...changes, ...weight } });
  };
  return (
    <FormDialog title={`Edit member ${endpointOf(member)}`} submitLabel="Save" onSubmit={submit}>
      <TextField label="Port" name="port" {...portRange} required defaultValue={member.protocol_port} />
      <TextField
        label="Weight"
        name="weight"
        type="number"
        min={1}
        max={256}
        required
        defaultValue={resumeWeight(member)}
        hint={`Its share of new connections${member.weight ? "" : ", once it is resumed"}.`}
      />
      <CheckField
        label="Use it only while no other member works"
        name="backup"
        defaultChecked={member.backup}
      />
      <CheckField label="Enabled" name="enabled" defaultChecked={member.admin_state_up} />
    </FormDialog>
  );
}

/** Adds a health check to a pool, or changes the one that it has. */
export function MonitorDialog({ pool, monitor }: { pool: Pool; monitor?: Monitor }) {
  const submit = async (v: FormValues) => {
    if (!monitor) return api.post(monitorsUrl, { healthmonitor: { pool_id: pool.id, ...monitorFrom(v) } });
    const fields = {
      type: ["check"],
      url_path: ["path", "check"],
      max_retries: ["rise"],
      max_retries_down: ["fall"],
    };
    const changes = v.edits({ ...(monitorFrom(v) || undefined) }, fields);
    return changes && api.put(`${monitorsUrl}/${monitor.id}`, { healthmonitor: changes });
  };
  const number = { type: "number", min: 1, required: true };
  return (
    <FormDialog
      title={`${monitor ? "Edit" : "Add"} health check`}
      submitLabel={monitor ? "Save" : "Add"}
      wide
      onSubmit={submit}
    >
      <MonitorFields protocol={pool.protocol} current={monitor} />
      <div className="field-row">
        <TextField
          label="Timeout (seconds)"
          name="timeout"
          {...number}
          defaultValue={monitor?.timeout ?? 3}
        />
        <TextField
          label="Failures before removal"
          name="fall"
          {...number}
          max={10}
          defaultValue={monitor?.max_retries_down ?? 3}
        />
        <TextField
          label="Successes before return"
          name="rise"
          {...number}
          max={10}
          defaultValue={monitor?.max_retries ?? 1}
        />
      </div>
    </FormDialog>
  );
}
