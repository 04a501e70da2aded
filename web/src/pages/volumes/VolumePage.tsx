import { Link } from "react-router";
import { withQuery } from "../../api/client";
import { poll, useGet, useList } from "../../api/query";
import { useSession } from "../../auth/session";
import { Loaded, Menu, Notice, Properties, Section, Status, Time } from "../../components";
import { keyValueLines } from "../../components/keyValues";
import {
  DetailPage,
  DialogButton,
  Lines,
  lookUp,
  ObjectLink,
  usePathId,
  type ApiObject,
} from "../../components/objects";
import { nameOf, printable } from "../../format";
import { useKnownServers } from "../compute/lists";
import { MoveNotice } from "../pools/moves";
import { SnapshotDialog, useVolumeActions } from "./actions";
import { SnapshotTable } from "./Snapshots";
import { snapshotsUrl, useFaults, volumesUrl, withName, type Snapshot, type Volume } from "./volume";

export function Attachments({ volume, servers }: { volume: Volume; servers?: ApiObject[] }) {
  return (
    <Lines
      items={volume.attachments.map(({ server_id, device }) => (
        <>
          <ObjectLink area="servers" object={lookUp(servers, server_id)} />{" "}
          <code className="muted">{device}</code>
        </>
      ))}
    />
  );
}

export function VolumePage() {
  const actions = useVolumeActions();
  const servers = useKnownServers();
  return (
    <DetailPage
      kind="Volume"
      parent={{ label: "Volumes", to: "/volumes" }}
      query={useGet<{ volume: Volume }>(`${volumesUrl}/${usePathId()}`, { every: poll.fast })}
      head={({ volume }) => ({
        title: nameOf(withName(volume, servers)),
        status: <Status value={volume.status} />,
        description: volume.description,
        actions: (
          <Menu label="Actions" actions={actions(withName(volume, servers))}>
            Actions
          </Menu>
        ),
      })}
    >
      {({ volume }) => <Details volume={volume} />}
    </DetailPage>
  );
}

function Source({ volume }: { volume: Volume }) {
  const { image_id: id, image_name: name } = volume.volume_image_metadata ?? {};
  if (volume.snapshot_id) return <Link to="/snapshots">A snapshot</Link>;
  if (volume.source_volid) return <Link to={`/volumes/${volume.source_volid}`}>Another volume</Link>;
  return id ? <ObjectLink area="images" object={{ id, name }} /> : "Blank";
}

function Details({ volume }: { volume: Volume }) {
  // An administrator can open another project's volume.
  const foreign = volume["os-vol-tenant-attr:tenant_id"] !== useSession().project.id;
  const servers = useKnownServers(foreign);
  const fault = useFaults(foreign)(volume.id);
  const snapshots = useList<Snapshot>(
    withQuery(`${snapshotsUrl}/detail`, { volume_id: volume.id, all_tenants: foreign || undefined }),
    "snapshots",
    {
      every: poll.fast,
    },
  );
  const host = volume["os-vol-host-attr:host"]?.split("@")[0];
  const traits = [
    volume.bootable === "true" && "bootable",
    volume.encrypted && "encrypted",
    volume.multiattach && "multi-attach",
  ];
  return (
    <>
      {fault && <Notice tone="bad">{fault}</Notice>}
      <MoveNotice volume={volume.id} />
      <Section title="Details" boxed>
        <Properties
          items={[
            ["Size", `${volume.size} GiB`],
            ["Type", [volume.volume_type, ...traits].filter(Boolean).join(", ")],
            ["Attached to", <Attachments volume={volume} servers={servers} />],
            ["Source", <Source volume={volume} />],
            !!host &&
              host !== "unassigned" && [
                "Host",
                <ObjectLink area="hosts" object={{ id: host, name: host }} />,
              ],
            ["Metadata", <Lines items={keyValueLines(volume.metadata).map(printable)} />],
            ["Created", <Time value={volume.created_at} />],
            ["ID", <code>{volume.id}</code>],
          ]}
        />
      </Section>
      <Section
        title="Snapshots"
        actions={<DialogButton dialog={<SnapshotDialog volume={volume} />}>Take snapshot</DialogButton>}
      >
        <Loaded query={snapshots}>
          {(rows) => <SnapshotTable rows={rows} empty="This volume has no snapshots." />}
        </Loaded>
      </Section>
    </>
  );
}
