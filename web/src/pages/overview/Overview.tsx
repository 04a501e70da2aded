import { Page } from "../../components";

export default function Overview() {
  return <Page title="Overview">This page is not built yet.</Page>;
}
