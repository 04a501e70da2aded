import { Route, Routes } from "react-router";
import { api, cluster, save } from "../../api/client";
import { Button, Page, perform, Tabs } from "../../components";
import { Certificate } from "./Certificate";
import { ClusterSettings } from "./ClusterSettings";
import { Directories } from "./Directories";
import { KeyRotation } from "./KeyRotation";
import { Mail } from "./Mail";
import { SingleSignOn } from "./SingleSignOn";
import { Webhooks } from "./Webhooks";

const tabs = [
  { path: "", label: "Cluster", content: <ClusterSettings /> },
  { path: "/certificate", label: "Certificate", content: <Certificate /> },
  { path: "/keys", label: "Key rotation", content: <KeyRotation /> },
  { path: "/webhooks", label: "Webhooks", content: <Webhooks /> },
  { path: "/mail", label: "Mail", content: <Mail /> },
  { path: "/ldap", label: "LDAP and Active Directory", content: <Directories /> },
  { path: "/sso", label: "Single sign-on", content: <SingleSignOn /> },
];

async function exportFile() {
  const { file } = await api.get<{ file: string }>(`${cluster}/file`);
  save("cluster.yaml", new Blob([file], { type: "application/yaml" }));
}

export default function Settings() {
  return (
    <Page
      title="Settings"
      description="These apply to the whole cluster."
      actions={<Button onClick={() => perform(exportFile)}>Export as a file</Button>}
    >
      <Tabs label="Settings" tabs={tabs.map(({ path, label }) => ({ label, to: `/settings${path}` }))} />
      <Routes>
        {tabs.map(({ path, content }) => (
          <Route key={path} path={path || "/"} element={content} />
        ))}
      </Routes>
    </Page>
  );
}
