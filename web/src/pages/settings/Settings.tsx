import { Page } from "../../components";

export default function Settings() {
  return <Page title="Settings">This page is not built yet.</Page>;
}
