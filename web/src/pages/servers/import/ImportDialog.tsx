import { useRef, useState } from "react";
import { useNavigate } from "react-router";
import { api, cluster } from "../../../api/client";
import { useSession } from "../../../auth/session";
import { CheckField, FormDialog, Notice, SelectField, TextField, type FormValues } from "../../../components";
import { count, messageOf, nameOf, printable } from "../../../format";
import { PoolField, usePools } from "../../pools/pool";
import { connectable, flavorOptions, loadFlavors, loadNetworks, optionsOf, useLoad } from "../choices";
import { useServerOptions } from "../../volumes/volume";
import { readOva, readVmdkHeader, type Ova } from "./ova";
import { runImport, type Plan } from "./run";

interface Chosen {
  ova: Ova;
  plans: Plan[];
  version: string;
}

async function inspect(file: File): Promise<Chosen> {
  const ova = await readOva(file);
  const { import_plans: plans } = await api.post<{ import_plans: Plan[] }>(`${cluster}/import-plans`, {
    import_plan: { descriptor: ova.descriptor },
  });
  for (const disk of plans.filter((p) => p.refusals.length === 0).flatMap((p) => p.disks)) {
    if (disk.file) await readVmdkHeader(ova.file(disk.file));
  }
  return { ova, plans, version: `${file.size} ${file.lastModified}` };
}

export default function ImportDialog() {
  const navigate = useNavigate();
  const project = useSession().project.id;
  const pools = usePools().data;
  const latest = useRef<File>(undefined);
  const [chosen, setChosen] = useState<Chosen>();
  const [index, setIndex] = useState(0);
  const [problem, setProblem] = useState<string>();
  const [progress, setProgress] = useState<{ step: string; share: number }>();
  const plan = chosen?.plans[index];

  const choose = async (file?: File) => {
    latest.current = file;
    setChosen(undefined);
    setProblem(undefined);
    setIndex(0);
    try {
      const found = file && (await inspect(file));
      if (latest.current === file) setChosen(found);
    } catch (error) {
      if (latest.current === file) setProblem(messageOf(error));
    }
  };
  const submit = async (values: FormValues, isOpen: () => boolean) => {
    if (!chosen || !plan) return;
    try {
      const id = await runImport({
        ...chosen,
        plan,
        project,
        name: values.text("name"),
        flavor: values.text("flavor"),
        volumeType: pools?.find(({ name }) => name === values.text("pool"))?.volume_type ?? "local",
        networks: plan.nics.map((_, i) => values.text(`network${i}`)),
        addresses: plan.nics.map((_, i) => values.optional(`address${i}`)),
        portSecurity: !values.checked("anyAddress"),
        stopped: values.checked("stopped"),
        report(step, share) {
          if (!isOpen())
            throw new Error("The import was stopped. Choose the same file and name to continue it.");
          setProgress({ step, share });
        },
      });
      await navigate(`/servers/${id}`);
    } finally {
      setProgress(undefined);
    }
  };

  return (
    <FormDialog
      title="Import an OVA"
      submitLabel="Import"
      disabled={!plan || plan.refusals.length > 0}
      onSubmit={submit}
    >
      <TextField
        label="File"
        type="file"
        accept=".ova"
        disabled={!!progress}
        hint="An export from VMware or VirtualBox. Keep this page open while its disks are copied."
        onChange={({ target }) => void choose(target.files?.[0])}
      />
      {problem && <Notice tone="bad">{problem}</Notice>}
      {chosen && chosen.plans.length > 1 && (
        <SelectField
          label="Machine"
          options={chosen.plans.map((p, i) => ({ value: String(i), label: nameOf(p) }))}
          onChange={({ target }) => setIndex(Number(target.value))}
        />
      )}
      {plan && <PlanFields key={plan.id} plan={plan} />}
      {progress && (
        <label className="stack">
          {progress.step}
          <progress value={progress.share} />
        </label>
      )}
    </FormDialog>
  );
}

function PlanFields({ plan }: { plan: Plan }) {
  const project = useSession().project.id;
  const all = useLoad(["networks"], loadNetworks).data;
  const networks = all && connectable(all, project);
  const flavors = useLoad(["flavors"], loadFlavors).data;
  const custom = useServerOptions().data?.custom_sizes;
  const fitting = flavors?.find((f) => f.vcpus >= plan.vcpus && f.ram >= plan.memory_mib);
  const gib = plan.disks.reduce((sum, disk) => sum + Math.ceil(disk.bytes / 2 ** 30), 0);
  return (
    <>
      <p>
        It has {count(plan.vcpus, "vCPU")}, {plan.memory_mib} MiB of memory and{" "}
        {count(plan.disks.length, "disk")} with {gib} GiB.
      </p>
      <ul>
        {plan.disks.map((disk, i) => (
          <li key={i}>
            Disk {i + 1} is {disk.file ? `read from ${printable(disk.file)}` : "empty"}.
          </li>
        ))}
        {plan.kept.map((text, i) => (
          <li key={`kept${i}`}>{printable(text)}</li>
        ))}
      </ul>
      {plan.refusals.map((text, i) => (
        <Notice key={i} tone="bad">
          {text}
        </Notice>
      ))}
      {plan.warnings.map((text, i) => (
        <Notice key={i} tone="warn">
          {text}
        </Notice>
      ))}
      <TextField label="Name" name="name" required maxLength={240} defaultValue={plan.name} />
      {flavors && custom !== undefined && (
        <SelectField
          label="Flavor"
          name="flavor"
          required
          defaultValue={custom ? plan.flavor : fitting?.id}
          options={[
            custom ? { value: plan.flavor, label: "None: keep its size" } : { value: "", label: "Choose…" },
            ...flavorOptions(flavors),
          ]}
        />
      )}
      <PoolField optional="Default" />
      {networks &&
        plan.nics.map((nic, i) => (
          <div key={i} className="field-row">
            <SelectField
              label={`Network of NIC ${i + 1}`}
              name={`network${i}`}
              required
              hint={`It was on ${printable(nic.network) || "no network"}${nic.mac && `, and keeps ${nic.mac}`}.`}
              defaultValue={networks.find((n) => n.name === nic.network)?.id}
              options={optionsOf(networks)}
            />
            <TextField
              label={`Static IP address of NIC ${i + 1}`}
              name={`address${i}`}
              hint="If the guest has one. Leave it empty on an unmanaged network."
            />
          </div>
        ))}
      {plan.nics.length > 0 && (
        <CheckField
          name="anyAddress"
          label="Let the guest use any IP address"
          hint="This turns off port security and security groups. An unmanaged network does not need that."
        />
      )}
      <CheckField name="stopped" label="Leave the server stopped" />
    </>
  );
}
