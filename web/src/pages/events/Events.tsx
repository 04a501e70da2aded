import { Page } from "../../components";

export default function Events() {
  return <Page title="Events">This page is not built yet.</Page>;
}
