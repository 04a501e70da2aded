import { Page } from "../../components";

export default function Start() {
  return <Page title="Start">This page is not built yet.</Page>;
}
