import { Page } from "../../components";

export default function SecurityGroups() {
  return <Page title="Security groups">This page is not built yet.</Page>;
}
