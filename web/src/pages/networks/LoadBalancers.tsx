import { Page } from "../../components";

export default function LoadBalancers() {
  return <Page title="Load balancers">This page is not built yet.</Page>;
}
