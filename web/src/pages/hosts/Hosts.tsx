import { Page } from "../../components";

export default function Hosts() {
  return <Page title="Hosts">This page is not built yet.</Page>;
}
