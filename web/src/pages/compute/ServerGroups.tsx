import { Page } from "../../components";

export default function ServerGroups() {
  return <Page title="Server groups">This page is not built yet.</Page>;
}
