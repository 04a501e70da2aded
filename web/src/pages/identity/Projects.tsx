import { Link, Route, Routes, useNavigate, useParams } from "react-router";
import { api, cluster, identity } from "../../api/client";
import { useGet, useList } from "../../api/query";
import { useSession } from "../../auth/session";
import {
  Button,
  CheckField,
  FormDialog,
  LinkButton,
  Loaded,
  Menu,
  openDialog,
  Page,
  Table,
  TextField,
  type Actions,
} from "../../components";
import { nameOf, printable } from "../../format";
import { SiteNotice } from "../backups/SiteState";
import { DeleteProjectDialog } from "./DeleteProjectDialog";
import {
  DomainField,
  EnabledBadge,
  qualifiedName,
  nameTaken,
  routeOf,
  toggleAction,
  useDomains,
  useNameFilter,
  type Entry,
} from "./directory";
import { drillTag, endDrillAction, TrialBadge } from "../backups/running";
import { capacityPath } from "../capacity/trend";
import { isTrue } from "../servers/server";
import { Members } from "./Members";
import { Quotas } from "./Quotas";

export default function Projects() {
  return (
    <Routes>
      <Route index element={<ProjectList />} />
      <Route path=":id" element={<ProjectPage />} />
    </Routes>
  );
}

/** Edits the given project, or creates one. */
function ProjectDialog({ project }: { project?: Entry }) {
  const ha = isTrue(String(project?.["kilonova:ha"]));
  const erases = String(project?.["kilonova:recycle_bin"]).toLowerCase() === "false";
  const navigate = useNavigate();
  return (
    <FormDialog
      title={project ? "Edit project" : "Create a project"}
      submitLabel={project ? "Save" : "Create"}
      onSubmit={async (values) => {
        const fields = { name: values.text("name"), description: values.text("description") };
        if (project) {
          const protection = { ha: values.checked("ha") };
          if (protection.ha !== ha)
            await api.put(`${cluster}/projects/${project.id}/protection`, { protection });
          const bin = values.checked("erases") !== erases && { "kilonova:recycle_bin": String(erases) };
          const changes = bin ? { ...values.edits(fields), ...bin } : values.edits(fields);
          return (
            changes &&
            api.patch(routeOf("project", project.id), { project: changes }).catch(nameTaken("project"))
          );
        }
        const body = { project: { ...fields, domain_id: values.optional("domain") } };
        const made = await api
          .post<{ project: Entry }>(`${identity}/projects`, body)
          .catch(nameTaken("project"));
        await navigate(`/projects/${made.project.id}`);
      }}
    >
      <TextField name="name" label="Name" required defaultValue={project?.name} />
      <TextField name="description" label="Description" defaultValue={project?.description ?? ""} />
      {project ? (
        <>
          <CheckField
            name="ha"
            label="High availability for new servers"
            defaultChecked={ha}
            hint="Existing servers are not changed."
          />
          <CheckField
            name="erases"
            label="Erase deleted servers at once"
            defaultChecked={erases}
            hint="They skip the recycle bin, as Terraform and other tools expect."
          />
        </>
      ) : (
        <DomainField />
      )}
    </FormDialog>
  );
}

const isDrill = (project: Entry) => !!project.tags?.includes(drillTag);

function ProjectState({ project }: { project: Entry }) {
  return (
    <>
      <EnabledBadge entry={project} />
      {isDrill(project) && " "}
      {isDrill(project) && <TrialBadge trial="drill" />}
    </>
  );
}

function useProjectActions(): (project: Entry) => Actions {
  const navigate = useNavigate();
  const current = useSession().project.id;
  return (project) => {
    const disabled = project.id === current && "You are working in this project.";
    return [
      { label: "Edit", run: () => openDialog(<ProjectDialog project={project} />) },
      {
        ...toggleAction(
          "project",
          project,
          "Nobody can work in it until it is enabled. Its servers keep running.",
        ),
        disabled,
      },
      isDrill(project) && { ...endDrillAction(project, () => navigate("/projects")), disabled },
      {
        label: "Delete",
        danger: true,
        disabled,
        run: () =>
          openDialog(<DeleteProjectDialog project={project} onDeleted={() => navigate("/projects")} />),
      },
    ];
  };
}

function ProjectList() {
  const query = useList<Entry>(`${identity}/projects`, "projects");
  const actions = useProjectActions();
  const domains = useDomains();
  const [search, matching] = useNameFilter();
  return (
    <Page
      title="Projects"
      description="A project owns servers, volumes and networks, and has its own members and quotas."
      actions={
        <Button variant="primary" onClick={() => openDialog(<ProjectDialog />)}>
          Create a project
        </Button>
      }
    >
      {search}
      <Loaded query={query}>
        {(projects) => (
          <Table
            label="Projects"
            rows={matching(projects)}
            empty="No project matches."
            actions={actions}
            columns={[
              {
                title: "Name",
                cell: (p) => <Link to={`/projects/${p.id}`}>{qualifiedName(p, domains)}</Link>,
              },
              { title: "State", cell: (p) => <ProjectState project={p} /> },
              { title: "Description", optional: true, cell: (p) => printable(p.description ?? "") },
            ]}
          />
        )}
      </Loaded>
    </Page>
  );
}

function ProjectPage() {
  const { id = "" } = useParams();
  const query = useGet<{ project: Entry }>(routeOf("project", id));
  const project = query.data?.project;
  const actions = useProjectActions();
  const { isAdmin } = useSession();
  return (
    <Page
      title={project ? nameOf(project) : "Project"}
      parent={{ label: "Projects", to: "/projects" }}
      status={project && <ProjectState project={project} />}
      description={
        project && (
          <>
            {project.description && `${printable(project.description)} · `}
            <code>{project.id}</code>
          </>
        )
      }
      actions={
        project && (
          <>
            <LinkButton to={capacityPath({ project: id })}>Trends</LinkButton>
            <LinkButton to={`/events?project=${project.id}`}>Events</LinkButton>
            <Menu label="Actions" actions={actions(project)}>
              Actions
            </Menu>
          </>
        )
      }
    >
      <Loaded query={query}>
        {() => (
          <>
            {isAdmin && <SiteNotice project={id} />}
            <Members projectId={id} />
            <Quotas projectId={id} />
          </>
        )}
      </Loaded>
    </Page>
  );
}
