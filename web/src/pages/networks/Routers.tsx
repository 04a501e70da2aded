import { Page } from "../../components";

export default function Routers() {
  return <Page title="Routers">This page is not built yet.</Page>;
}
