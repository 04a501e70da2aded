import { Page } from "../../components";

export default function FloatingIps() {
  return <Page title="Floating ips">This page is not built yet.</Page>;
}
