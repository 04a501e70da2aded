// Groups of users. Each member has the group's roles.

import { Route, Routes } from "react-router";
import { api, identity } from "../../api/client";
import { poll, useGet, useList } from "../../api/query";
import {
  FormDialog,
  Loaded,
  Menu,
  openDialog,
  Page,
  Section,
  Table,
  TextField,
  type Actions,
} from "../../components";
import {
  confirmAction,
  DetailPage,
  DialogButton,
  Lines,
  ObjectLink,
  useDeleteAction,
  usePathId,
} from "../../components/objects";
import { nameOf, printable } from "../../format";
import {
  byName,
  DomainField,
  EnabledBadge,
  qualifiedName,
  nameTaken,
  routeOf,
  useDomains,
  type Assignment,
  type Entry,
  type User,
} from "./directory";
import { EntryField, RoleFields, chosenRoles, setRoles } from "./Members";

type Group = Omit<Entry, "enabled">;

/** The roles that a group has in one place. Those outside a project cannot be changed here. */
interface Grant {
  id: string;
  name: string;
  isProject: boolean;
  roles: Assignment["role"][];
}

function grantsOf(assignments: Assignment[], groupId: string): Grant[] {
  const grants = new Map<string, Grant>();
  for (const { group, role, scope } of assignments) {
    if (group?.id !== groupId) continue;
    const { project, domain, "OS-INHERIT:inherited_to": inherited } = scope;
    const place = project ? project.name : domain ? `The domain ${domain.name}` : "The system";
    const id = `${project?.id ?? domain?.id ?? "system"}${inherited ? "/inherited" : ""}`;
    const name = inherited ? `${place}: projects below it` : place;
    const roles = [...(grants.get(id)?.roles ?? []), role];
    grants.set(id, { id, name, isProject: !!project && !inherited, roles });
  }
  return byName([...grants.values()]);
}

const roleNames = (grant: Grant) => byName(grant.roles).map(nameOf).join(", ");

function useAssignments(filter = "") {
  const path = `${identity}/role_assignments?include_names=true${filter}`;
  return useList<Assignment>(path, "role_assignments", { every: poll.slow });
}

function GroupDialog({ group }: { group?: Group }) {
  return (
    <FormDialog
      title={group ? "Edit group" : "Create a group"}
      submitLabel={group ? "Save" : "Create"}
      onSubmit={async (values) => {
        const fields = { name: values.text("name"), description: values.text("description") };
        if (!group) {
          return api
            .post(`${identity}/groups`, {
              group: { ...fields, domain_id: values.optional("domain") },
            })
            .catch(nameTaken("group"));
        }
        const changes = values.edits(fields);
        return changes && api.patch(routeOf("group", group.id), { group: changes }).catch(nameTaken("group"));
      }}
    >
      <TextField name="name" label="Name" required defaultValue={group?.name} />
      <TextField name="description" label="Description" defaultValue={group?.description ?? ""} />
      {!group && <DomainField />}
    </FormDialog>
  );
}

function useGroupActions(): (group: Group) => Actions {
  const deleteAction = useDeleteAction("group", "groups");
  return (group) => [
    { label: "Edit", run: () => openDialog(<GroupDialog group={group} />) },
    deleteAction(routeOf("group", group.id), group, "Its members stay, and lose the group's roles."),
  ];
}

function GroupList() {
  const domains = useDomains();
  const assignments = useAssignments().data;
  const actions = useGroupActions();
  const roles = (group: Group) =>
    assignments && (
      <Lines items={grantsOf(assignments, group.id).map((g) => `${nameOf(g)}: ${roleNames(g)}`)} />
    );
  return (
    <Page
      title="User groups"
      description="Give roles to a group once, and each of its members has them."
      actions={
        <DialogButton variant="primary" dialog={<GroupDialog />}>
          Create a group
        </DialogButton>
      }
    >
      <Loaded query={useList<Group>(`${identity}/groups`, "groups")}>
        {(groups) => (
          <Table
            label="User groups"
            rows={byName(groups)}
            empty="There are no groups. Create one for a team that works in several projects."
            actions={actions}
            columns={[
              {
                title: "Name",
                cell: (g) => (
                  <ObjectLink area="groups" object={{ id: g.id, name: qualifiedName(g, domains) }} />
                ),
              },
              { title: "Roles", cell: roles },
              { title: "Description", optional: true, cell: (g) => printable(g.description ?? "") },
            ]}
          />
        )}
      </Loaded>
    </Page>
  );
}

function GroupMembers({ group }: { group: Group }) {
  const path = `${routeOf("group", group.id)}/users`;
  const query = useList<User>(path, "users");
  const domains = useDomains();
  const add = (
    <FormDialog title="Add a member" submitLabel="Add" onSubmit={(v) => api.put(`${path}/${v.text("user")}`)}>
      <EntryField kind="user" except={query.data ?? []} />
    </FormDialog>
  );
  return (
    <Section title="Members" actions={<DialogButton dialog={add}>Add a member</DialogButton>}>
      <Loaded query={query}>
        {(users) => (
          <Table
            label="Members"
            rows={byName(users)}
            empty="The group has no members."
            actions={(user) => [
              confirmAction("Remove", "Remove member", `${nameOf(user)} loses the group's roles.`, () =>
                api.delete(`${path}/${user.id}`),
              ),
            ]}
            columns={[
              { title: "Name", cell: (user) => qualifiedName(user, domains) },
              { title: "State", cell: (user) => <EnabledBadge entry={user} /> },
              { title: "Email", optional: true, cell: (user) => printable(user.email ?? "") },
            ]}
          />
        )}
      </Loaded>
    </Section>
  );
}

function GroupRoles({ group }: { group: Group }) {
  const query = useAssignments(`&group.id=${encodeURIComponent(group.id)}`);
  const grants = grantsOf(query.data ?? [], group.id);
  const change = (projectId: string, held: Grant["roles"], wanted: string[]) =>
    setRoles(projectId, { id: group.id, kind: "group", roles: held }, wanted);
  const dialog = (grant?: Grant) => (
    <FormDialog
      title={grant ? `Roles in ${nameOf(grant)}` : "Add to a project"}
      submitLabel={grant ? "Save" : "Add"}
      onSubmit={async (v) => change(grant?.id ?? v.text("project"), grant?.roles ?? [], chosenRoles(v))}
    >
      {!grant && <EntryField kind="project" except={grants} />}
      <RoleFields held={grant?.roles} />
    </FormDialog>
  );
  const actions = (grant: Grant): Actions => [
    { label: "Change roles", run: () => openDialog(dialog(grant)) },
    confirmAction("Remove", "Remove from the project", `The group loses its roles in ${nameOf(grant)}.`, () =>
      change(grant.id, grant.roles, []),
    ),
  ];
  return (
    <Section title="Roles" actions={<DialogButton dialog={dialog()}>Add to a project</DialogButton>}>
      <Loaded query={query}>
        {() => (
          <Table
            label="Roles"
            rows={grants}
            empty="The group has no roles, so its members gain nothing from it."
            actions={(grant) => (grant.isProject ? actions(grant) : [])}
            columns={[
              {
                title: "Project",
                cell: (g) => (g.isProject ? <ObjectLink area="projects" object={g} /> : nameOf(g)),
              },
              { title: "Roles", cell: roleNames },
            ]}
          />
        )}
      </Loaded>
    </Section>
  );
}

function GroupPage() {
  const actions = useGroupActions();
  return (
    <DetailPage
      kind="User group"
      parent={{ label: "User groups", to: "/groups" }}
      query={useGet<{ group: Group }>(`${identity}/groups/${usePathId()}`)}
      head={({ group }) => ({
        title: nameOf(group),
        description: printable(group.description ?? ""),
        actions: (
          <Menu label="Actions" actions={actions(group)}>
            Actions
          </Menu>
        ),
      })}
    >
      {({ group }) => (
        <>
          <GroupMembers group={group} />
          <GroupRoles group={group} />
        </>
      )}
    </DetailPage>
  );
}

export default function Groups() {
  return (
    <Routes>
      <Route index element={<GroupList />} />
      <Route path=":id" element={<GroupPage />} />
    </Routes>
  );
}
