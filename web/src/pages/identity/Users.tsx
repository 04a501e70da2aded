import { Page } from "../../components";

export default function Users() {
  return <Page title="Users">This page is not built yet.</Page>;
}
