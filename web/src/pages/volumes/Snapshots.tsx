import { Page } from "../../components";

export default function Snapshots() {
  return <Page title="Snapshots">This page is not built yet.</Page>;
}
