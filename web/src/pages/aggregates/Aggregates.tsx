// Host aggregates, and the availability zones that follow from them.

import { useState } from "react";
import { Link } from "react-router";
import { api, compute } from "../../api/client";
import { useList } from "../../api/query";
import {
  CheckField,
  confirmDelete,
  FieldGroup,
  FormDialog,
  Loaded,
  mergeEdit,
  openDialog,
  Page,
  Section,
  Table,
  TextField,
  type Actions,
  type FormValues,
} from "../../components";
import { keyValueChanges, KeyValueField, keyValueLines } from "../../components/keyValues";
import { byName, DialogButton, Lines } from "../../components/objects";
import { nameOf, printable } from "../../format";
import { hostPath, useHosts } from "../hosts/nodes";

const aggregatesUrl = `${compute}/os-aggregates`;

interface Aggregate {
  id: number;
  name: string;
  availability_zone: string | null;
  hosts?: string[];
  metadata?: Record<string, string>;
}

interface Zone {
  zoneName: string;
  hosts: Record<string, Record<string, unknown>> | null;
}

/** Returns the metadata without the zone, which has its own field. */
function metadataOf(aggregate?: Aggregate): Record<string, string> {
  return Object.fromEntries(
    Object.entries(aggregate?.metadata ?? {}).filter(([k]) => k !== "availability_zone"),
  );
}

const act = (aggregate: Aggregate, body: object) => api.post(`${aggregatesUrl}/${aggregate.id}/action`, body);

/** Starts from the present members, so that a form can be submitted again after one host was refused. */
async function setHosts(id: number, change: (held: string[]) => string[]) {
  const { aggregate } = await api.get<{ aggregate: Aggregate }>(`${aggregatesUrl}/${id}`);
  const held = aggregate.hosts ?? [];
  const wanted = change(held);
  const move = (verb: "add" | "remove", host: string) => act(aggregate, { [`${verb}_host`]: { host } });
  for (const host of wanted) if (!held.includes(host)) await move("add", host);
  for (const host of held) if (!wanted.includes(host)) await move("remove", host);
}

async function remove(id: number) {
  await setHosts(id, () => []);
  await api.delete(`${aggregatesUrl}/${id}`);
}

function AggregateDialog({ aggregate }: { aggregate?: Aggregate }) {
  const hosts = useHosts();
  // An aggregate that this dialog has created. If a later step fails, the next attempt continues with it.
  const [created, setCreated] = useState<Aggregate>();
  const save = async (v: FormValues) => {
    const { set, removed } = keyValueChanges(v.raw("metadata"), metadataOf(aggregate));
    const fields = { name: v.text("name"), availability_zone: v.optional("zone") };
    let target = aggregate ?? created;
    if (target) {
      if (target.availability_zone && !fields.availability_zone) {
        throw new Error("An aggregate's zone can be changed, but not removed.");
      }
      const changes = aggregate ? v.edits(fields, { availability_zone: ["zone"] }) : fields;
      if (changes) await api.put(`${aggregatesUrl}/${target.id}`, { aggregate: changes });
    } else {
      target = (await api.post<{ aggregate: Aggregate }>(aggregatesUrl, { aggregate: fields })).aggregate;
      setCreated(target);
    }
    const metadata = Object.fromEntries<string | null>([
      ...set,
      ...removed.map((key) => [key, null] as const),
    ]);
    if (set.length + removed.length > 0) await act(target, { set_metadata: { metadata } });
    await setHosts(target.id, (held) =>
      mergeEdit(aggregate ? (aggregate.hosts ?? []) : held, v.all("host"), held),
    );
  };
  return (
    <FormDialog
      title={aggregate || created ? "Edit aggregate" : "Create aggregate"}
      submitLabel={aggregate || created ? "Save" : "Create"}
      disabled={!hosts.data}
      onSubmit={save}
    >
      <TextField label="Name" name="name" required defaultValue={aggregate?.name} />
      <TextField
        label="Availability zone"
        name="zone"
        defaultValue={aggregate?.availability_zone ?? ""}
        hint="Optional. It puts the hosts into this zone. A host is in one zone only."
      />
      <Loaded query={hosts}>
        {(all) => (
          <FieldGroup label="Hosts">
            {byName(all.filter((host) => host.role !== "witness")).map(({ name }) => (
              <CheckField
                key={name}
                name="host"
                value={name}
                label={name}
                defaultChecked={aggregate?.hosts?.includes(name)}
              />
            ))}
          </FieldGroup>
        )}
      </Loaded>
      <KeyValueField
        label="Metadata"
        name="metadata"
        values={metadataOf(aggregate)}
        hint={
          <>
            One key=value on each line. With ssd=true, a flavor that has the extra spec{" "}
            <code>aggregate_instance_extra_specs:ssd=true</code> runs only on these hosts.
          </>
        }
      />
    </FormDialog>
  );
}

function HostLinks({ names }: { names: string[] }) {
  if (names.length === 0) return <span className="muted">None</span>;
  return (
    <div className="row">
      {byName(names.map((name) => ({ id: name, name }))).map(({ name }) => (
        <Link key={name} to={hostPath(name)}>
          {name}
        </Link>
      ))}
    </div>
  );
}

function Zones() {
  const query = useList<Zone>(`${compute}/os-availability-zone/detail`, "availabilityZoneInfo");
  const rowsOf = (zones: Zone[]) =>
    zones
      .map(({ zoneName: name, hosts }) => {
        const computing = Object.entries(hosts ?? {}).filter(([, services]) => "nova-compute" in services);
        return { id: name, name, hosts: computing.map(([host]) => host) };
      })
      .filter((zone) => zone.hosts.length > 0);
  return (
    <Section
      title="Availability zones"
      description="Users can choose a server's zone. To make a zone, create an aggregate that names it."
    >
      <Loaded query={query}>
        {(zones) => (
          <Table
            label="Availability zones"
            rows={byName(rowsOf(zones))}
            empty="No host runs servers."
            columns={[
              { title: "Zone", cell: nameOf },
              { title: "Hosts", cell: (zone) => <HostLinks names={zone.hosts} /> },
            ]}
          />
        )}
      </Loaded>
    </Section>
  );
}

export default function Aggregates() {
  const actions = ({ aggregate, name }: { aggregate: Aggregate; name: string }): Actions => [
    { label: "Edit", run: () => openDialog(<AggregateDialog aggregate={aggregate} />) },
    {
      label: "Delete",
      danger: true,
      run: () =>
        confirmDelete(
          "aggregate",
          printable(name),
          () => remove(aggregate.id),
          "Its hosts are taken out of it first. Their servers keep running.",
        ),
    },
  ];
  return (
    <Page
      title="Aggregates and zones"
      description="An aggregate is a set of hosts, such as a rack or those with fast disks."
      actions={
        <DialogButton variant="primary" dialog={<AggregateDialog />}>
          Create aggregate
        </DialogButton>
      }
    >
      <Loaded query={useList<Aggregate>(aggregatesUrl, "aggregates")}>
        {(all) => (
          <Table
            label="Aggregates"
            rows={byName(
              all.map((aggregate) => ({ id: String(aggregate.id), name: aggregate.name, aggregate })),
            )}
            empty="There are no aggregates."
            actions={actions}
            columns={[
              { title: "Name", cell: nameOf },
              { title: "Zone", cell: ({ aggregate }) => printable(aggregate.availability_zone ?? "") },
              { title: "Hosts", cell: ({ aggregate }) => <HostLinks names={aggregate.hosts ?? []} /> },
              {
                title: "Metadata",
                optional: true,
                cell: ({ aggregate }) => (
                  <Lines items={keyValueLines(metadataOf(aggregate)).map(printable)} />
                ),
              },
            ]}
          />
        )}
      </Loaded>
      <Zones />
    </Page>
  );
}
