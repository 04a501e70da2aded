// Groups of a project's volumes, which are snapshotted together.

import { Link } from "react-router";
import { api, volume } from "../../api/client";
import { poll, useList } from "../../api/query";
import { useSession } from "../../auth/session";
import {
  CheckField,
  confirmDelete,
  FieldGroup,
  FormDialog,
  Loaded,
  Notice,
  openDialog,
  Page,
  Section,
  SelectField,
  Status,
  Table,
  TextField,
  Time,
  type Actions,
  type FormValues,
} from "../../components";
import {
  byName,
  DialogButton,
  Lines,
  lookUp,
  ObjectLink,
  optionsOf,
  together,
  useDeleteAction,
  type ApiObject,
} from "../../components/objects";
import { nameOf } from "../../format";
import { useVolumes, type Volume } from "../volumes/volume";
import { typesUrl, useGroupTypes, type VolumeType } from "./model";

const groupsUrl = `${volume}/groups`;
const snapshotsUrl = `${volume}/group_snapshots`;

interface Group extends ApiObject {
  status: string;
  volumes: string[];
}

interface GroupSnapshot extends ApiObject {
  status: string;
  group_id: string;
  created_at: string;
}

function CreateDialog() {
  const { isAdmin } = useSession();
  const query = together(useList<VolumeType>(typesUrl, "volume_types"), useGroupTypes());
  const create = (v: FormValues) =>
    api.post(groupsUrl, {
      group: {
        name: v.text("name"),
        group_type: v.text("type"),
        volume_types: query.data?.[0].map((t) => t.id),
      },
    });
  return (
    <FormDialog
      title="Create volume group"
      submitLabel="Create"
      disabled={!query.data?.[1].length}
      onSubmit={create}
    >
      <TextField label="Name" name="name" required />
      <Loaded query={query}>
        {([, types]) =>
          types.length > 0 ? (
            <SelectField label="Group type" name="type" options={optionsOf(types)} />
          ) : (
            <Notice tone="warn">
              The cluster has no group type.{" "}
              {isAdmin ? (
                <Link to="/storage/group-types">Create one first.</Link>
              ) : (
                "Ask an administrator for one."
              )}
            </Notice>
          )
        }
      </Loaded>
    </FormDialog>
  );
}

/** Chooses a group's volumes from those that are in it or in no group. */
function VolumesDialog({ group, choices }: { group: Group; choices: Volume[] }) {
  const save = async (v: FormValues) => {
    const wanted = v.all("volume");
    const add_volumes = wanted.filter((id) => !group.volumes.includes(id)).join(",");
    const remove_volumes = choices
      .map(({ id }) => id)
      .filter((id) => group.volumes.includes(id) && !wanted.includes(id))
      .join(",");
    if (add_volumes || remove_volumes) {
      await api.put(`${groupsUrl}/${group.id}`, { group: { add_volumes, remove_volumes } });
    }
  };
  return (
    <FormDialog title={`Volumes of ${nameOf(group)}`} submitLabel="Save" onSubmit={save}>
      <p className="muted">A volume in a group cannot be deleted, retyped or transferred.</p>
      <FieldGroup label="Volumes">
        {choices.length === 0 && "The project has no volume outside a group."}
        {byName(choices).map((v) => (
          <CheckField
            key={v.id}
            name="volume"
            value={v.id}
            label={nameOf(v)}
            defaultChecked={group.volumes.includes(v.id)}
          />
        ))}
      </FieldGroup>
    </FormDialog>
  );
}

function nameAction(label: string, title: string, create: (name: string) => Promise<unknown>) {
  const dialog = (
    <FormDialog title={title} submitLabel="Create" onSubmit={(v) => create(v.text("name"))}>
      <TextField label="Name" name="name" required />
    </FormDialog>
  );
  return { label, run: () => openDialog(dialog) };
}

function groupActions(group: Group, groups: Group[], volumes: Volume[]): Actions {
  const choices = volumes.filter((v) => !groups.some((g) => g.id !== group.id && g.volumes.includes(v.id)));
  const remove = () => api.post(`${groupsUrl}/${group.id}/action`, { delete: { "delete-volumes": false } });
  return [
    { label: "Choose volumes", run: () => openDialog(<VolumesDialog group={group} choices={choices} />) },
    {
      ...nameAction("Take snapshot", `Snapshot of ${nameOf(group)}`, (name) =>
        api.post(snapshotsUrl, { group_snapshot: { name, group_id: group.id } }),
      ),
      disabled: group.volumes.length === 0 && "The group has no volumes.",
    },
    {
      label: "Delete",
      danger: true,
      disabled: group.volumes.length > 0 && "Take its volumes out of the group first.",
      run: () => confirmDelete("volume group", nameOf(group), remove),
    },
  ];
}

function Snapshots({ groups }: { groups?: Group[] }) {
  const { canWrite } = useSession();
  const deleteAction = useDeleteAction("group snapshot", "volume-groups");
  const actions = (snapshot: GroupSnapshot): Actions => [
    nameAction("Create a group from it", `New group from ${nameOf(snapshot)}`, (name) =>
      api.post(`${groupsUrl}/action`, { "create-from-src": { name, group_snapshot_id: snapshot.id } }),
    ),
    deleteAction(
      `${snapshotsUrl}/${snapshot.id}`,
      snapshot,
      "The snapshot of each volume is deleted with it.",
    ),
  ];
  return (
    <Section title="Group snapshots">
      <Loaded
        query={useList<GroupSnapshot>(`${snapshotsUrl}/detail`, "group_snapshots", { every: poll.fast })}
      >
        {(snapshots) => (
          <Table
            label="Group snapshots"
            rows={snapshots}
            empty="No group has a snapshot."
            actions={canWrite ? actions : undefined}
            columns={[
              { title: "Name", cell: nameOf },
              { title: "Status", cell: (s) => <Status value={s.status} /> },
              { title: "Group", cell: (s) => nameOf(lookUp(groups, s.group_id)) },
              { title: "Created", optional: true, cell: (s) => <Time value={s.created_at} /> },
            ]}
          />
        )}
      </Loaded>
    </Section>
  );
}

export default function VolumeGroups() {
  const { canWrite } = useSession();
  const query = useList<Group>(`${groupsUrl}/detail?list_volume=true`, "groups", { every: poll.fast });
  return (
    <Page
      title="Volume groups"
      description="Volumes that are snapshotted together, such as a database's data and its log."
      actions={
        <DialogButton variant="primary" dialog={<CreateDialog />}>
          Create volume group
        </DialogButton>
      }
    >
      <Loaded query={together(query, useVolumes())}>
        {([groups, volumes]) => (
          <Table
            label="Volume groups"
            rows={byName(groups)}
            empty="This project has no volume groups."
            actions={canWrite ? (group) => groupActions(group, groups, volumes) : undefined}
            columns={[
              { title: "Name", cell: nameOf },
              { title: "Status", cell: (group) => <Status value={group.status} /> },
              {
                title: "Volumes",
                cell: (group) => (
                  <Lines
                    items={byName(group.volumes.map((id) => lookUp(volumes, id))).map((v) => (
                      <ObjectLink area="volumes" object={v} />
                    ))}
                  />
                ),
              },
            ]}
          />
        )}
      </Loaded>
      <Snapshots groups={query.data} />
    </Page>
  );
}
