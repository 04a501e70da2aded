import { Page } from "../../components";

export default function Account() {
  return <Page title="Account">This page is not built yet.</Page>;
}
