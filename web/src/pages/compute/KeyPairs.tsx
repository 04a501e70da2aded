import { Page } from "../../components";

export default function KeyPairs() {
  return <Page title="Key pairs">This page is not built yet.</Page>;
}
