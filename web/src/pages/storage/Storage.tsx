import { Route, Routes } from "react-router";
import { Page, Tabs } from "../../components";
import { PoolPage } from "../pools/PoolPage";
import { Pools } from "../pools/Pools";
import { AllVolumes } from "./AllVolumes";
import { CephPools } from "./CephPools";
import { GroupTypes } from "./GroupTypes";
import { VolumeTypes } from "./VolumeTypes";

const tabs = [
  { path: "", label: "Pools", content: <Pools /> },
  { path: "/ceph", label: "Ceph", content: <CephPools /> },
  { path: "/volumes", label: "All volumes", content: <AllVolumes /> },
  { path: "/types", label: "Volume types", content: <VolumeTypes /> },
  { path: "/group-types", label: "Group types", content: <GroupTypes /> },
];

export default function Storage() {
  return (
    <Routes>
      <Route path="pools/:name" element={<PoolPage />} />
      <Route path="*" element={<StorageTabs />} />
    </Routes>
  );
}

function StorageTabs() {
  return (
    <Page title="Storage" description="Where the disks of all projects are kept.">
      <Tabs label="Storage" tabs={tabs.map(({ path, label }) => ({ label, to: `/storage${path}` }))} />
      <Routes>
        {tabs.map(({ path, content }) => (
          <Route key={path} path={path || "/"} element={content} />
        ))}
      </Routes>
    </Page>
  );
}
