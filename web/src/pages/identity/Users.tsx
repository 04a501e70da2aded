import { Link } from "react-router";
import { api, cluster, identity } from "../../api/client";
import { poll, useList } from "../../api/query";
import { useSession, type Named } from "../../auth/session";
import {
  Badge,
  Button,
  confirmDelete,
  FormDialog,
  Loaded,
  openDialog,
  Page,
  Table,
  TextField,
  type Actions,
} from "../../components";
import { confirmAction } from "../../components/objects";
import { nameOf, printable } from "../../format";
import {
  byName,
  DomainField,
  EnabledBadge,
  hasSecondFactor,
  qualifiedName,
  nameTaken,
  routeOf,
  toggleAction,
  useDomains,
  useNameFilter,
  type Assignment,
  type User,
} from "./directory";
import { newPassword, NewPasswordFields } from "./password";

/** Edits the given user, or creates one. */
function UserDialog({ user }: { user?: User }) {
  return (
    <FormDialog
      title={user ? "Edit user" : "Create a user"}
      submitLabel={user ? "Save" : "Create"}
      success={user ? undefined : "Created the user. Add them to a project, so that they can log in."}
      onSubmit={async (values) => {
        const name = values.text("name");
        const [email, description] = [values.optional("email"), values.optional("description")];
        if (user) {
          const changes = values.edits({ name, email: email ?? null, description: description ?? null });
          return changes && api.patch(routeOf("user", user.id), { user: changes }).catch(nameTaken("user"));
        }
        const domain_id = values.optional("domain");
        return api
          .post(`${identity}/users`, {
            user: { name, email, description, domain_id, password: newPassword(values) },
          })
          .catch(nameTaken("user"));
      }}
    >
      <TextField name="name" label="Name" required defaultValue={user?.name} />
      <TextField name="email" label="Email" defaultValue={user?.email ?? ""} />
      <TextField name="description" label="Description" defaultValue={user?.description ?? ""} />
      {!user && <DomainField />}
      {!user && <NewPasswordFields />}
    </FormDialog>
  );
}

function PasswordDialog({ user }: { user: User }) {
  return (
    <FormDialog
      title={`Set the password of ${nameOf(user)}`}
      submitLabel="Set password"
      success="Set the password."
      onSubmit={async (values) =>
        api.patch(routeOf("user", user.id), { user: { password: newPassword(values) } })
      }
    >
      <p>The user is logged out everywhere.</p>
      <NewPasswordFields />
    </FormDialog>
  );
}

function userActions(user: User, self: boolean): Actions {
  const disabled = self && "You are logged in as this user.";
  const remove = () => api.delete(routeOf("user", user.id));
  return [
    { label: "Edit", run: () => openDialog(<UserDialog user={user} />) },
    !user.federated && { label: "Set password", run: () => openDialog(<PasswordDialog user={user} />) },
    hasSecondFactor(user) &&
      confirmAction(
        "Reset second factor",
        "Reset second factor",
        `${nameOf(user)} can then log in with the password alone. Make sure that the request came from them.`,
        () => api.post(`${cluster}/users/${user.id}/reset-totp`),
      ),
    {
      ...toggleAction("user", user, "They cannot log in or use their credentials until they are enabled."),
      disabled,
    },
    {
      label: "Delete",
      danger: true,
      disabled,
      run: () =>
        confirmDelete(
          "user",
          nameOf(user),
          remove,
          "Their application credentials stop working. Their servers stay.",
        ),
    },
  ];
}

/** Returns the projects in which each user has a role, also through a group. */
function useProjectsOfUsers(): Map<string, Named[]> | undefined {
  const path = `${identity}/role_assignments?effective=true&include_names=true`;
  const { data } = useList<Assignment>(path, "role_assignments", { every: poll.slow });
  const found = new Map<string, Named[]>();
  for (const {
    user,
    scope: { project },
  } of data ?? []) {
    if (!user || !project) continue;
    const known = found.get(user.id) ?? [];
    if (!known.some((p) => p.id === project.id)) found.set(user.id, [...known, project]);
  }
  return data && found;
}

const mostProjects = 4;

function ProjectLinks({ projects = [] }: { projects?: Named[] }) {
  if (projects.length === 0) return <span className="muted">None</span>;
  return (
    <div className="row">
      {byName(projects)
        .slice(0, mostProjects)
        .map((project) => (
          <Link key={project.id} to={`/projects/${project.id}`}>
            {nameOf(project)}
          </Link>
        ))}
      {projects.length > mostProjects && `and ${projects.length - mostProjects} more`}
    </div>
  );
}

export default function Users() {
  const self = useSession().user.id;
  const query = useList<User>(`${identity}/users`, "users");
  const projects = useProjectsOfUsers();
  const domains = useDomains();
  const [search, matching] = useNameFilter();
  return (
    <Page
      title="Users"
      description="Users get their roles on the page of each project, or through a group."
      actions={
        <Button variant="primary" onClick={() => openDialog(<UserDialog />)}>
          Create a user
        </Button>
      }
    >
      {search}
      <Loaded query={query}>
        {(users) => (
          <Table
            label="Users"
            rows={matching(users)}
            empty="No user matches."
            actions={(user) => userActions(user, user.id === self)}
            columns={[
              { title: "Name", cell: (user) => qualifiedName(user, domains) },
              { title: "State", cell: (user) => <EnabledBadge entry={user} /> },
              {
                title: "Second factor",
                optional: true,
                cell: (user) =>
                  user.federated?.[0]?.protocols[0]?.protocol_id !== "openid" &&
                  (hasSecondFactor(user) ? <Badge tone="good">on</Badge> : <Badge>off</Badge>),
              },
              {
                title: "Projects",
                optional: true,
                cell: (user) => projects && <ProjectLinks projects={projects.get(user.id)} />,
              },
              { title: "Email", optional: true, cell: (user) => printable(user.email ?? "") },
              { title: "Description", optional: true, cell: (user) => printable(user.description ?? "") },
            ]}
          />
        )}
      </Loaded>
    </Page>
  );
}
