import { poll, useGet, useList } from "../../api/query";
import { Badge, Loaded, openDialog, Section, Table, type Actions } from "../../components";
import { byName, DialogButton, Lines, together, useDeleteAction } from "../../components/objects";
import { nameOf, printable } from "../../format";
import { specTrue, storageLabel, storageOf, typesUrl, useAllTypes, type VolumeType } from "./model";
import {
  AccessDialog,
  CreateTypeDialog,
  EditTypeDialog,
  limitLines,
  LimitsDialog,
  qosUrl,
  type Qos,
} from "./typeDialogs";

const isBuiltIn = (type: VolumeType) => /^(local|shared)(-encrypted|-multiattach)?$/.test(type.name);

function Features({ type }: { type: VolumeType }) {
  const query = useGet<{ provider?: string }>(`${typesUrl}/${type.id}/encryption`, { every: poll.never });
  const features = [
    isBuiltIn(type) && "built in",
    !type.is_public && "private",
    query.data?.provider && "encrypted",
    query.error && "encryption unknown",
    type.extra_specs.multiattach === specTrue && "multi-attach",
  ];
  return <div className="row">{features.map((text) => text && <Badge key={text}>{text}</Badge>)}</div>;
}

export function VolumeTypes() {
  const query = together(useAllTypes(), useList<Qos>(qosUrl, "qos_specs"));
  const deleteAction = useDeleteAction("volume type", "storage");
  return (
    <Section
      title="Volume types"
      description="A volume's type decides its storage, its encryption and its I/O limits."
      actions={
        <DialogButton variant="primary" dialog={<CreateTypeDialog />}>
          Create volume type
        </DialogButton>
      }
    >
      <Loaded query={query}>
        {([types, allQos]) => {
          const qosOf = (type: VolumeType) => allQos.find((qos) => qos.id === type.qos_specs_id);
          const actions = (type: VolumeType): Actions => [
            { label: "Edit", run: () => openDialog(<EditTypeDialog type={type} />) },
            {
              label: "I/O limits",
              run: () => openDialog(<LimitsDialog type={type} qos={qosOf(type)} types={types} />),
            },
            !type.is_public && { label: "Projects", run: () => openDialog(<AccessDialog type={type} />) },
            deleteAction(`${typesUrl}/${type.id}`, type, "No volume may have it."),
          ];
          return (
            <Table
              label="Volume types"
              rows={byName(types)}
              empty="There are no volume types."
              actions={(type) => (isBuiltIn(type) ? [] : actions(type))}
              columns={[
                {
                  title: "Name",
                  cell: (type) => (
                    <>
                      {nameOf(type)}
                      <div className="muted">{printable(type.description ?? "")}</div>
                    </>
                  ),
                },
                { title: "Storage", cell: (type) => printable(storageLabel(storageOf(type))) },
                { title: "Features", optional: true, cell: (type) => <Features type={type} /> },
                {
                  title: "I/O limits",
                  optional: true,
                  cell: (type) => <Lines items={limitLines(qosOf(type))} />,
                },
              ]}
            />
          );
        }}
      </Loaded>
    </Section>
  );
}
