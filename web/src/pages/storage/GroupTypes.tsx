import { api } from "../../api/client";
import { CheckField, FormDialog, Loaded, Section, Table, TextField, type FormValues } from "../../components";
import { byName, DialogButton, useDeleteAction } from "../../components/objects";
import { nameOf } from "../../format";
import { groupTypesUrl, specTrue, useGroupTypes } from "./model";

const consistent = "consistent_group_snapshot_enabled";

function create(v: FormValues) {
  const group_specs = v.checked("consistent") ? { [consistent]: specTrue } : {};
  return api.post(groupTypesUrl, { group_type: { name: v.text("name"), group_specs } });
}

export function GroupTypes() {
  const deleteAction = useDeleteAction("group type", "storage");
  const dialog = (
    <FormDialog title="Create group type" submitLabel="Create" onSubmit={create}>
      <TextField label="Name" name="name" required />
      <CheckField
        label="Consistent snapshots"
        name="consistent"
        defaultChecked
        hint="Refuse a group snapshot that would not show one point in time."
      />
    </FormDialog>
  );
  return (
    <Section
      title="Group types"
      description="Each volume group has one of these types."
      actions={
        <DialogButton variant="primary" dialog={dialog}>
          Create group type
        </DialogButton>
      }
    >
      <Loaded query={useGroupTypes()}>
        {(types) => (
          <Table
            label="Group types"
            rows={byName(types)}
            empty="There are no group types, so projects cannot create volume groups."
            actions={(type) => [deleteAction(`${groupTypesUrl}/${type.id}`, type, "No group may have it.")]}
            columns={[
              { title: "Name", cell: nameOf },
              {
                title: "Snapshots",
                cell: (type) =>
                  type.group_specs?.[consistent] === specTrue
                    ? "Always consistent"
                    : "Consistent if possible",
              },
            ]}
          />
        )}
      </Loaded>
    </Section>
  );
}
