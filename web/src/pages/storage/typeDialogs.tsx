import { api, identity, volume } from "../../api/client";
import { poll, useList } from "../../api/query";
import type { Named } from "../../auth/session";
import {
  CheckField,
  FieldGroup,
  FormDialog,
  Loaded,
  Notice,
  SelectField,
  TextField,
  type FormValues,
} from "../../components";
import { keyValueChanges, KeyValueField } from "../../components/keyValues";
import { byName, completeOrDelete, together } from "../../components/objects";
import { MiB, nameOf } from "../../format";
import { usePools } from "../pools/pool";
import { specTrue, storageLabel, typesUrl, type VolumeType } from "./model";

export const qosUrl = `${volume}/qos-specs`;

export interface Qos extends Named {
  consumer: string;
  specs: Record<string, string>;
}

const privateHint = "Only the projects that you choose afterwards can use it.";

async function createType(v: FormValues) {
  const { volume_type: type } = await api.post<{ volume_type: VolumeType }>(typesUrl, {
    volume_type: {
      name: v.text("name"),
      description: v.optional("description"),
      "os-volume-type-access:is_public": !v.checked("private"),
      extra_specs: {
        volume_backend_name: v.text("storage"),
        multiattach: v.checked("multiattach") ? specTrue : undefined,
      },
    },
  });
  if (!v.checked("encrypted")) return;
  const url = `${typesUrl}/${type.id}`;
  const encryption = { provider: "luks", control_location: "front-end" };
  await completeOrDelete("volume type", url, () => api.post(`${url}/encryption`, { encryption }));
}

export function CreateTypeDialog() {
  const pools = usePools();
  return (
    <FormDialog title="Create volume type" submitLabel="Create" disabled={!pools.data} onSubmit={createType}>
      <TextField label="Name" name="name" required />
      <TextField label="Description" name="description" />
      <Loaded query={pools}>
        {(all) => (
          <SelectField
            label="Storage"
            name="storage"
            options={[...new Set(["local", "shared", ...all.map((pool) => pool.name)])].map((value) => ({
              value,
              label: storageLabel(value),
            }))}
          />
        )}
      </Loaded>
      <CheckField label="Encrypted" name="encrypted" hint="With LUKS. The keys are in the cluster's state." />
      <CheckField
        label="Multi-attach"
        name="multiattach"
        hint="Several servers can use one volume at once."
      />
      <CheckField label="Private" name="private" hint={privateHint} />
    </FormDialog>
  );
}

export function EditTypeDialog({ type }: { type: VolumeType }) {
  const url = `${typesUrl}/${type.id}`;
  const save = async (v: FormValues) => {
    const { set, removed } = keyValueChanges(v.raw("specs"), type.extra_specs);
    const changes = v.edits(
      { name: v.text("name"), description: v.text("description"), is_public: !v.checked("private") },
      { is_public: ["private"] },
    );
    if (changes) await api.put(url, { volume_type: changes });
    if (set.length > 0) await api.post(`${url}/extra_specs`, { extra_specs: Object.fromEntries(set) });
    for (const key of removed) await api.delete(`${url}/extra_specs/${encodeURIComponent(key)}`);
  };
  return (
    <FormDialog title="Edit volume type" submitLabel="Save" onSubmit={save}>
      <TextField label="Name" name="name" required defaultValue={type.name} />
      <TextField label="Description" name="description" defaultValue={type.description ?? ""} />
      <CheckField label="Private" name="private" defaultChecked={!type.is_public} hint={privateHint} />
      <KeyValueField
        label="Extra specs"
        name="specs"
        values={type.extra_specs}
        hint="One key=value on each line. The storage cannot change while volumes have the type."
      />
    </FormDialog>
  );
}

export function AccessDialog({ type }: { type: VolumeType }) {
  const url = `${typesUrl}/${type.id}`;
  const access = useList<{ project_id: string }>(`${url}/os-volume-type-access`, "volume_type_access");
  const query = together(useList<Named>(`${identity}/projects`, "projects", { every: poll.slow }), access);
  const held = access.data?.map((entry) => entry.project_id) ?? [];
  const save = async (v: FormValues) => {
    const wanted = v.all("project");
    const act = (action: string, project: string) => api.post(`${url}/action`, { [action]: { project } });
    for (const id of wanted) if (!held.includes(id)) await act("addProjectAccess", id);
    for (const id of held) if (!wanted.includes(id)) await act("removeProjectAccess", id);
  };
  return (
    <FormDialog
      title={`Projects of ${nameOf(type)}`}
      submitLabel="Save"
      disabled={!query.data}
      onSubmit={save}
    >
      <Loaded query={query}>
        {([projects]) => (
          <FieldGroup label="Projects that can use the type">
            {byName(projects).map((project) => (
              <CheckField
                key={`${project.id} ${held.includes(project.id)}`}
                name="project"
                value={project.id}
                label={nameOf(project)}
                defaultChecked={held.includes(project.id)}
              />
            ))}
          </FieldGroup>
        )}
      </Loaded>
    </FormDialog>
  );
}

const limitRows = (["total", "read", "write"] as const).map((kind) => {
  const name = { total: "Total", read: "Read", write: "Write" }[kind];
  return [
    { key: `${kind}_iops_sec`, label: `${name} IOPS`, unit: 1 },
    { key: `${kind}_bytes_sec`, label: `${name} MiB/s`, unit: MiB },
  ];
});
const limits = limitRows.flat();

/** Returns a limit in the unit of its field. A QoS spec for the back end has no effect. */
function limitOf(qos: Qos | undefined, { key, unit }: (typeof limits)[number]): number | undefined {
  return qos && qos.consumer !== "back-end" ? Number(qos.specs[key]) / unit || undefined : undefined;
}

export function limitLines(qos?: Qos): string[] {
  return limits.flatMap((limit) => {
    const value = limitOf(qos, limit);
    return value ? [`${limit.label}: ${value.toLocaleString("en")}`] : [];
  });
}

/** Edits the type's QoS spec, and creates one if it has none. */
export function LimitsDialog({ type, qos, types }: { type: VolumeType; qos?: Qos; types: VolumeType[] }) {
  const others = types.filter((other) => qos && other.qos_specs_id === qos.id && other.id !== type.id);
  const save = async (v: FormValues) => {
    const entries = limits.map(
      ({ key, unit }) => [key, String(Math.round((v.number(key) ?? 0) * unit))] as const,
    );
    // The form does not show the limits of a back end, which must not take effect unseen.
    const all = Object.fromEntries(entries);
    const changes = v.edits(all);
    const specs = qos && qos.consumer !== "back-end" ? changes : { consumer: "front-end", ...all };
    if (qos) return changes && api.put(`${qosUrl}/${qos.id}`, { qos_specs: specs });
    const name = `${type.name.slice(0, 200)}-${type.id.slice(0, 8)}`;
    const { id } = (await api.post<{ qos_specs: Qos }>(qosUrl, { qos_specs: { name, ...specs } })).qos_specs;
    await completeOrDelete("QoS spec", `${qosUrl}/${id}`, () =>
      api.get(`${qosUrl}/${id}/associate?vol_type_id=${type.id}`),
    );
  };
  return (
    <FormDialog title={`I/O limits of ${nameOf(type)}`} submitLabel="Save" onSubmit={save}>
      <p className="muted">
        They apply to each volume from its next attachment or its server's next start. Limit either the total,
        or reads and writes.
      </p>
      {others.length > 0 && (
        <Notice tone="warn">These limits also apply to {others.map(nameOf).join(", ")}.</Notice>
      )}
      {limitRows.map((row, i) => (
        <div key={i} className="field-row">
          {row.map((limit) => (
            <TextField
              key={limit.key}
              label={limit.label}
              name={limit.key}
              type="number"
              min={0}
              step={limit.unit === 1 ? 1 : "any"}
              placeholder="No limit"
              defaultValue={limitOf(qos, limit)}
            />
          ))}
        </div>
      ))}
    </FormDialog>
  );
}
