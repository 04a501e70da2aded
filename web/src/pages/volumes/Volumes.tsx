import { Page } from "../../components";

export default function Volumes() {
  return <Page title="Volumes">This page is not built yet.</Page>;
}
