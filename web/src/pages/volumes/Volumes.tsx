import { Route, Routes } from "react-router";
import { Loaded, Page, Status, Table, Time } from "../../components";
import { byName, DialogButton, ObjectLink } from "../../components/objects";
import { useKnownServers } from "../compute/lists";
import { useVolumeActions } from "./actions";
import { CreateVolumeDialog } from "./CreateVolumeDialog";
import { useVolumes, withName } from "./volume";
import { Attachments, VolumePage } from "./VolumePage";

export default function Volumes() {
  return (
    <Routes>
      <Route index element={<VolumeList />} />
      <Route path=":id" element={<VolumePage />} />
    </Routes>
  );
}

function VolumeList() {
  const actions = useVolumeActions();
  const servers = useKnownServers();
  return (
    <Page
      title="Volumes"
      description="Disks that outlive a server, and can move from one server to another."
      actions={
        <DialogButton variant="primary" dialog={<CreateVolumeDialog />}>
          Create volume
        </DialogButton>
      }
    >
      <Loaded query={useVolumes()}>
        {(volumes) => (
          <Table
            label="Volumes"
            rows={byName(volumes.map((v) => withName(v, servers)))}
            empty="This project has no volumes. Create one to give a server more space."
            actions={actions}
            columns={[
              { title: "Name", cell: (v) => <ObjectLink area="volumes" object={v} /> },
              { title: "Status", cell: (v) => <Status value={v.status} /> },
              { title: "Size", numeric: true, cell: (v) => `${v.size} GiB` },
              {
                title: "Attached to",
                optional: true,
                cell: (v) => <Attachments volume={v} servers={servers} />,
              },
              { title: "Type", optional: true, cell: (v) => v.volume_type },
              { title: "Created", optional: true, cell: (v) => <Time value={v.created_at} /> },
            ]}
          />
        )}
      </Loaded>
    </Page>
  );
}
