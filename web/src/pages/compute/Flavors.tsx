import { Page } from "../../components";

export default function Flavors() {
  return <Page title="Flavors">This page is not built yet.</Page>;
}
