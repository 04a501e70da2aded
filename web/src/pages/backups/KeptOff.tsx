// The projects whose servers this cluster keeps off for another one, and the ways out of that.

import { useQuery } from "@tanstack/react-query";
import { poll } from "../../api/query";
import { Badge, Loaded, openDialog, Section, Table } from "../../components";
import { DialogButton } from "../../components/objects";
import { count, nameOf } from "../../format";
import { loadAll } from "../servers/listed";
import { FollowDialog, HandOverDialog, ReclaimDialog, type KeptProject } from "./switchDialogs";

async function loadProjects(): Promise<KeptProject[]> {
  const projects = new Map<string, KeptProject>();
  for (const server of await loadAll({ elsewhere: "taken_over", all_projects: "true" })) {
    const project = projects.get(server.project.id) ?? { ...server.project, servers: [], handedOver: true };
    project.servers.push(server);
    project.handedOver &&= !!server.handed_over;
    projects.set(project.id, project);
  }
  return [...projects.values()];
}

export function KeptOff() {
  const query = useQuery({ queryKey: ["kept off"], queryFn: loadProjects, refetchInterval: poll.normal });
  return (
    <Section
      title="Kept off for another site"
      actions={<DialogButton dialog={<HandOverDialog />}>Hand a project over</DialogButton>}
    >
      <Loaded query={query}>
        {(projects) => (
          <Table
            label="Projects that are kept off"
            rows={projects}
            empty="No server is kept off. To switch a project to the site with its standby, hand it over here first."
            actions={(project) => [
              project.handedOver && {
                label: "Repeat the handover",
                run: () => openDialog(<HandOverDialog project={project} />),
              },
              { label: "Make it the standby", run: () => openDialog(<FollowDialog project={project} />) },
              { label: "Reclaim", danger: true, run: () => openDialog(<ReclaimDialog project={project} />) },
            ]}
            columns={[
              { title: "Project", cell: nameOf },
              {
                title: "Reason",
                cell: (p) =>
                  p.handedOver ? (
                    <Badge tone="warn">Handed over</Badge>
                  ) : (
                    <>
                      <Badge tone="bad">Taken over</Badge>
                      <div className="muted">Both sites have written, and both keep their data.</div>
                    </>
                  ),
              },
              { title: "Servers", cell: (p) => count(p.servers.length, "server") },
            ]}
          />
        )}
      </Loaded>
    </Section>
  );
}
