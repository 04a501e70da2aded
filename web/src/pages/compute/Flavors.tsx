import { useSession } from "../../auth/session";
import { Badge, Loaded, openDialog, Page, Table } from "../../components";
import { keyValueLines } from "../../components/keyValues";
import { DialogButton, Lines, useDeleteAction } from "../../components/objects";
import { bytes, MiB, nameOf, printable } from "../../format";
import { CreateFlavorDialog, DefaultFlavorsDialog, flavorUrl, SpecsDialog } from "./flavorDialogs";
import { useFlavors, type Flavor } from "./lists";

export default function Flavors() {
  const { isAdmin } = useSession();
  const deleteAction = useDeleteAction("flavor", "flavors");
  const actions = (flavor: Flavor) => [
    { label: "Edit extra specs", run: () => openDialog(<SpecsDialog flavor={flavor} />) },
    deleteAction(flavorUrl(flavor), flavor, "Servers that use it are not affected."),
  ];
  const empty = (
    <>
      There are no flavors, and a server needs one. {!isAdmin && "Ask an administrator to add some."}
      {isAdmin && <DialogButton dialog={<DefaultFlavorsDialog />}>Add default flavors</DialogButton>}
    </>
  );
  return (
    <Page
      title="Flavors"
      description="The sizes that a server can have."
      actions={
        isAdmin && (
          <DialogButton variant="primary" dialog={<CreateFlavorDialog />}>
            Create flavor
          </DialogButton>
        )
      }
    >
      <Loaded query={useFlavors(isAdmin)}>
        {(flavors) => (
          <Table
            label="Flavors"
            rows={flavors}
            empty={empty}
            actions={isAdmin ? actions : undefined}
            columns={[
              {
                title: "Name",
                cell: (f) => (
                  <>
                    {nameOf(f)} {!f["os-flavor-access:is_public"] && <Badge>private</Badge>}
                    <div className="muted">{f.description}</div>
                  </>
                ),
              },
              { title: "vCPUs", numeric: true, cell: (f) => f.vcpus },
              { title: "Memory", numeric: true, cell: (f) => bytes(f.ram * MiB) },
              {
                title: "Disk",
                optional: true,
                numeric: true,
                cell: (f) => (f.disk ? `${f.disk} GiB` : "None"),
              },
              {
                title: "Extra specs",
                optional: true,
                cell: (f) => (
                  <Lines
                    items={keyValueLines(f.extra_specs ?? {}).map((line) => (
                      <code>{printable(line)}</code>
                    ))}
                  />
                ),
              },
            ]}
          />
        )}
      </Loaded>
    </Page>
  );
}
