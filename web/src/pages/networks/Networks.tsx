import { Page } from "../../components";

export default function Networks() {
  return <Page title="Networks">This page is not built yet.</Page>;
}
