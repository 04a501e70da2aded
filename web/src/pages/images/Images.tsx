import { Page } from "../../components";

export default function Images() {
  return <Page title="Images">This page is not built yet.</Page>;
}
