import { Route, Routes } from "react-router";
import { useSession } from "../../auth/session";
import { Notice, Page, Tabs } from "../../components";
import { useServerOptions } from "../volumes/volume";
import { BackupList } from "./BackupList";
import { Drills } from "./Drills";
import { Files } from "./Files";
import { Schedules } from "./Schedules";
import { Sites } from "./Sites";
import { StandbyPage } from "./StandbyPage";
import { Standbys } from "./Standbys";
import { Targets } from "./Targets";
import "./backups.css";

export default function Backups() {
  return (
    <Routes>
      <Route path=":id/files" element={<Files />} />
      <Route path="standbys/:id" element={<StandbyPage />} />
      <Route path="*" element={<Lists />} />
    </Routes>
  );
}

function Lists() {
  const { isAdmin } = useSession();
  const obstacle = useServerOptions().data?.no_file_restore;
  return (
    <Page title="Backups" description="Encrypted copies of servers and volumes, stored outside the cluster.">
      {isAdmin && obstacle && (
        <Notice tone="warn">{obstacle} Whole servers and volumes can be restored.</Notice>
      )}
      <Drills />
      <Tabs
        label="Backups"
        tabs={[
          { label: "Stored", to: "/backups" },
          { label: "Deleted", to: "/backups/deleted" },
          { label: "Schedules", to: "/backups/schedules" },
          isAdmin && { label: "Targets", to: "/backups/targets" },
          isAdmin && { label: "Standbys", to: "/backups/standbys" },
        ]}
      />
      <Routes>
        <Route path="deleted" element={<BackupList key="deleted" deleted />} />
        <Route path="schedules" element={<Schedules kind="backup" />} />
        {isAdmin && <Route path="targets" element={<Targets />} />}
        {isAdmin && (
          <Route
            path="standbys"
            element={
              <>
                <Standbys />
                <Sites />
              </>
            }
          />
        )}
        <Route path="*" element={<BackupList />} />
      </Routes>
    </Page>
  );
}
