// Who has which role in a project.

import { api, identity, withQuery } from "../../api/client";
import { poll, useList } from "../../api/query";
import { useSession, type Named } from "../../auth/session";
import {
  Badge,
  Button,
  CheckField,
  FieldGroup,
  FormDialog,
  Loaded,
  Notice,
  openDialog,
  Section,
  SelectField,
  Table,
  type FormValues,
} from "../../components";
import { nameOf } from "../../format";
import {
  byName,
  qualifiedName,
  routeOf,
  useDomains,
  type Assignment,
  type Entry,
  type Kind,
} from "./directory";

interface Member extends Named {
  kind: "user" | "group";
  roles: Named[];
}

const roleHints: Record<string, string | undefined> = {
  admin: "Administers the whole cluster, not only this project.",
  member: "Creates and changes the project's resources.",
  operator: "Sees the project's resources, starts and stops servers, and uses their consoles.",
  reader: "Sees the project's resources.",
};

/** Groups the assignments by their holder. Those that only subprojects inherit are left out. */
function membersOf(assignments: Assignment[]): Member[] {
  const members = new Map<string, Member>();
  for (const { user, group, role, scope } of assignments) {
    const holder = user ?? group;
    if (!holder || scope["OS-INHERIT:inherited_to"]) continue;
    const member = members.get(holder.id) ?? { ...holder, kind: user ? "user" : "group", roles: [] };
    members.set(holder.id, { ...member, roles: [...member.roles, role] });
  }
  return byName([...members.values()]);
}

/** Grants before it revokes, so that a failure in between locks nobody out. */
export async function setRoles(projectId: string, member: Omit<Member, "name">, wanted: string[]) {
  const path = `${routeOf("project", projectId)}/${member.kind}s/${encodeURIComponent(member.id)}/roles`;
  const held = member.roles.map((role) => role.id);
  for (const id of wanted) if (!held.includes(id)) await api.put(`${path}/${id}`);
  for (const id of held) if (!wanted.includes(id)) await api.delete(`${path}/${id}`);
}

function OwnRolesWarning({ projectId, member }: { projectId: string; member?: Member }) {
  const { user, project } = useSession();
  if (member?.id !== user.id || projectId !== project.id) return null;
  return (
    <Notice tone="warn">
      These are your own roles. Without the admin role, you lose access to this page.
    </Notice>
  );
}

/** Chooses a user, a group or a project, in the field that is named after its kind. */
export function EntryField({ kind, except }: { kind: Kind; except: { id: string }[] }) {
  const domains = useDomains();
  return (
    <Loaded query={useList<Entry>(`${identity}/${kind}s`, `${kind}s`, { every: poll.slow })}>
      {(entries) => (
        <SelectField
          name={kind}
          label={{ user: "User", group: "Group", project: "Project" }[kind]}
          required
          options={[
            { value: "", label: `Choose a ${kind}` },
            ...byName(entries)
              .filter((entry) => !except.some(({ id }) => id === entry.id))
              .map((entry) => ({ value: entry.id, label: qualifiedName(entry, domains) })),
          ]}
        />
      )}
    </Loaded>
  );
}

/** Chooses roles. Without any that are held, it suggests the role member. */
export function RoleFields({ held }: { held?: Named[] }) {
  return (
    <Loaded query={useList<Named>(`${identity}/roles`, "roles", { every: poll.slow })}>
      {(roles) => (
        <FieldGroup label="Roles">
          {/* A role of a domain is not in the list, but a member that has one must keep it. */}
          {byName([...roles, ...(held ?? []).filter((h) => !roles.some((role) => role.id === h.id))]).map(
            (role) => (
              <CheckField
                key={role.id}
                name="role"
                value={role.id}
                label={nameOf(role)}
                hint={roleHints[role.name]}
                defaultChecked={held ? held.some((h) => h.id === role.id) : role.name === "member"}
              />
            ),
          )}
        </FieldGroup>
      )}
    </Loaded>
  );
}

/** Returns the IDs from RoleFields, and throws if there are none. */
export function chosenRoles(values: FormValues): string[] {
  if (values.all("role").length === 0) throw new Error("Choose at least one role.");
  return values.all("role");
}

interface RolesDialogProps {
  projectId: string;
  members: Member[];
  member?: Member;
  kind: Member["kind"];
}

/** Changes the roles of the given member, or adds a user or a group that is not among the members. */
function RolesDialog({ projectId, members, member, kind }: RolesDialogProps) {
  return (
    <FormDialog
      title={member ? `Roles of ${nameOf(member)}` : kind === "user" ? "Add a member" : "Add a group"}
      submitLabel={member ? "Save" : "Add"}
      onSubmit={async (values) =>
        setRoles(projectId, member ?? { id: values.text(kind), kind, roles: [] }, chosenRoles(values))
      }
    >
      <OwnRolesWarning projectId={projectId} member={member} />
      {!member && <EntryField kind={kind} except={members} />}
      <RoleFields held={member?.roles} />
    </FormDialog>
  );
}

export function Members({ projectId }: { projectId: string }) {
  const path = withQuery(`${identity}/role_assignments`, {
    "scope.project.id": projectId,
    include_names: true,
  });
  const query = useList<Assignment>(path, "role_assignments");
  const members = membersOf(query.data ?? []);
  const edit = (kind: Member["kind"], member?: Member) =>
    openDialog(<RolesDialog projectId={projectId} members={members} member={member} kind={kind} />);
  const remove = (member: Member) =>
    openDialog(
      <FormDialog
        title="Remove member"
        submitLabel="Remove"
        danger
        onSubmit={() => setRoles(projectId, member, [])}
      >
        <p>
          Remove <strong>{nameOf(member)}</strong> from the project? What they created stays in it.
        </p>
        <OwnRolesWarning projectId={projectId} member={member} />
      </FormDialog>,
    );
  return (
    <Section
      title="Members"
      actions={
        <>
          <Button onClick={() => edit("group")}>Add a group</Button>
          <Button variant="primary" onClick={() => edit("user")}>
            Add a member
          </Button>
        </>
      }
    >
      <Loaded query={query}>
        {() => (
          <Table
            label="Members"
            rows={members}
            empty="The project has no members. Only administrators can work in it."
            columns={[
              {
                title: "Name",
                cell: (member) => (
                  <>
                    {nameOf(member)} {member.kind === "group" && <Badge>group</Badge>}
                  </>
                ),
              },
              { title: "Roles", cell: (member) => byName(member.roles).map(nameOf).join(", ") },
            ]}
            actions={(member) => [
              { label: "Change roles", run: () => edit(member.kind, member) },
              { label: "Remove", danger: true, run: () => remove(member) },
            ]}
          />
        )}
      </Loaded>
    </Section>
  );
}
