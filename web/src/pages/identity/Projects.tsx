import { Page } from "../../components";

export default function Projects() {
  return <Page title="Projects">This page is not built yet.</Page>;
}
