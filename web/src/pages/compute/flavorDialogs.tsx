import catalog from "../../../../internal/catalog/catalog.json";
import { api, getAll } from "../../api/client";
import { useSession } from "../../auth/session";
import { CheckField, FormDialog, Properties, TextField, type FormValues } from "../../components";
import { keyValueChanges, KeyValueField } from "../../components/keyValues";
import { completeOrDelete } from "../../components/objects";
import { nameOf } from "../../format";
import { flavorsUrl, sizeOf, type Flavor } from "./lists";

export function flavorUrl(flavor: Flavor): string {
  return `${flavorsUrl}/${encodeURIComponent(flavor.id)}`;
}

function SpecsField({ values }: { values?: Record<string, string> }) {
  const hint = "One key=value on each line, such as kilonova:ha=true or quota:disk_total_iops_sec=500.";
  return <KeyValueField label="Extra specs" name="specs" values={values} hint={hint} />;
}

async function changeSpecs(flavor: Flavor, { set, removed }: ReturnType<typeof keyValueChanges>) {
  const url = `${flavorUrl(flavor)}/os-extra_specs`;
  if (set.length > 0) await api.post(url, { extra_specs: Object.fromEntries(set) });
  for (const key of removed) await api.delete(`${url}/${encodeURIComponent(key)}`);
}

export function CreateFlavorDialog() {
  const { project } = useSession();
  const submit = async (v: FormValues) => {
    const specs = keyValueChanges(v.raw("specs"));
    const { flavor } = await api.post<{ flavor: Flavor }>(flavorsUrl, {
      flavor: {
        name: v.text("name"),
        description: v.optional("description"),
        vcpus: v.number("vcpus"),
        ram: v.number("ram"),
        disk: v.number("disk"),
        "os-flavor-access:is_public": !v.checked("private"),
      },
    });
    await completeOrDelete("flavor", flavorUrl(flavor), async () => {
      await changeSpecs(flavor, specs);
      if (v.checked("private"))
        await api.post(`${flavorUrl(flavor)}/action`, { addTenantAccess: { tenant: project.id } });
    });
  };
  return (
    <FormDialog title="Create flavor" submitLabel="Create" onSubmit={submit}>
      <TextField label="Name" name="name" required />
      <div className="field-row">
        <TextField label="vCPUs" name="vcpus" type="number" min={1} defaultValue={2} required />
        <TextField label="Memory (MiB)" name="ram" type="number" min={1} defaultValue={4096} required />
        <TextField label="Disk (GiB)" name="disk" type="number" min={0} defaultValue={40} required />
      </div>
      <TextField label="Description" name="description" />
      <SpecsField />
      <CheckField label="Private" name="private" hint={`Only the project ${nameOf(project)} can use it.`} />
    </FormDialog>
  );
}

export function SpecsDialog({ flavor }: { flavor: Flavor }) {
  return (
    <FormDialog
      title={`Extra specs of ${nameOf(flavor)}`}
      submitLabel="Save"
      onSubmit={(v) => changeSpecs(flavor, keyValueChanges(v.raw("specs"), flavor.extra_specs))}
    >
      <p className="muted">Existing servers keep the specs that they were created with.</p>
      <SpecsField values={flavor.extra_specs} />
    </FormDialog>
  );
}

/** Skips the names that exist, so that it can be repeated after a failure. */
async function addDefaultFlavors() {
  const existing = await getAll<Flavor>(`${flavorsUrl}?is_public=none`, "flavors");
  for (const flavor of catalog.flavors) {
    if (!existing.some(({ name }) => name === flavor.name)) await api.post(flavorsUrl, { flavor });
  }
}

export function DefaultFlavorsDialog() {
  return (
    <FormDialog title="Add default flavors" submitLabel="Add" onSubmit={addDefaultFlavors}>
      <Properties items={catalog.flavors.map((flavor) => [flavor.name, sizeOf(flavor)])} />
    </FormDialog>
  );
}
