import { Link } from "react-router";
import { useSession } from "../../auth/session";
import { LinkButton, Page, Section } from "../../components";
import { EventList } from "../events/EventList";
import { BackupCoverage } from "./BackupCoverage";
import { ClusterOverview } from "./ClusterOverview";
import { ProjectOverview } from "./ProjectOverview";
import "./overview.css";

export default function Overview() {
  const { isAdmin } = useSession();
  const busiest = `/servers?sort=cpu&descending=true${isAdmin ? "&all_projects=true" : ""}`;
  return (
    <Page title="Overview" actions={<LinkButton to={busiest}>Busiest servers</LinkButton>}>
      {isAdmin ? <ClusterOverview /> : <ProjectOverview />}
      <BackupCoverage />
      <Section title="Recent events" actions={<Link to="/events">All events</Link>}>
        <EventList limit={6} compact />
      </Section>
    </Page>
  );
}
