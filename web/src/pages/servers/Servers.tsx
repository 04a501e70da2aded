import { Page } from "../../components";

export default function Servers() {
  return <Page title="Servers">This page is not built yet.</Page>;
}
