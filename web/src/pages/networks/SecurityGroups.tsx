import { Route, Routes, useNavigate } from "react-router";
import { api } from "../../api/client";
import { useGet } from "../../api/query";
import {
  FormDialog,
  Loaded,
  Menu,
  Notice,
  Page,
  Section,
  Table,
  TextField,
  type Actions,
  type FormValues,
} from "../../components";
import {
  byName,
  confirmAction,
  DetailPage,
  DialogButton,
  editAction,
  lookUp,
  ObjectLink,
  together,
  useDeleteAction,
  usePathId,
} from "../../components/objects";
import { useMayChange, useProjectScope } from "../../components/projectScope";
import { count, nameOf } from "../../format";
import {
  AddRuleDialog,
  groupsUrl,
  rulesUrl,
  trafficOf,
  useSecurityGroups,
  type Rule,
  type SecurityGroup,
} from "./securityRules";
import { TraceButton } from "./TraceDialog";

export default function SecurityGroups() {
  return (
    <Routes>
      <Route index element={<GroupList />} />
      <Route path=":id" element={<GroupPage />} />
    </Routes>
  );
}

function useGroupActions(): (group: SecurityGroup) => Actions {
  const mayChange = useMayChange();
  const deleteAction = useDeleteAction("security group", "security-groups");
  return (group) => {
    const url = `${groupsUrl}/${group.id}`;
    if (!mayChange(group.project_id) || group.name === "default") return [];
    return [editAction("security group", "security_group", url, group), deleteAction(url, group)];
  };
}

function CreateGroupDialog() {
  const navigate = useNavigate();
  const submit = async (v: FormValues) => {
    const body = { security_group: { name: v.text("name"), description: v.text("description") } };
    const created = await api.post<{ security_group: SecurityGroup }>(groupsUrl, body);
    await navigate(`/security-groups/${created.security_group.id}`);
  };
  return (
    <FormDialog title="Create security group" submitLabel="Create" onSubmit={submit}>
      <p className="muted">A new group allows all outbound traffic, and no inbound traffic.</p>
      <TextField label="Name" name="name" required />
      <TextField label="Description" name="description" />
    </FormDialog>
  );
}

function rulesOf(group: SecurityGroup, direction: Rule["direction"]): Rule[] {
  return group.security_group_rules.filter((rule) => rule.direction === direction);
}

function GroupList() {
  const scope = useProjectScope();
  const actions = useGroupActions();
  return (
    <Page
      title="Security groups"
      description="Firewalls for servers. Traffic passes if a rule of any of the server's groups allows it."
      actions={
        <>
          {scope.toggle}
          <TraceButton />
          <DialogButton variant="primary" dialog={<CreateGroupDialog />}>
            Create security group
          </DialogButton>
        </>
      }
    >
      <Loaded query={useSecurityGroups()}>
        {(groups) => (
          <Table
            label="Security groups"
            rows={byName(groups.filter((g) => g.shared || scope.shows(g.project_id)))}
            empty="This project has no security groups."
            actions={actions}
            columns={[
              { title: "Name", cell: (g) => <ObjectLink area="security-groups" object={g} /> },
              { title: "Inbound", cell: (g) => count(rulesOf(g, "ingress").length, "rule") },
              { title: "Outbound", cell: (g) => count(rulesOf(g, "egress").length, "rule") },
              scope.column((g: SecurityGroup) => g.project_id),
              { title: "Description", optional: true, cell: (g) => g.description },
            ]}
          />
        )}
      </Loaded>
    </Page>
  );
}

function GroupPage() {
  const actions = useGroupActions();
  return (
    <DetailPage
      kind="Security group"
      parent={{ label: "Security groups", to: "/security-groups" }}
      query={together(
        useGet<{ security_group: SecurityGroup }>(`${groupsUrl}/${usePathId()}`),
        useSecurityGroups(),
      )}
      head={([{ security_group: group }]) => ({
        title: nameOf(group),
        description: group.description,
        actions: (
          <Menu label="Actions" actions={actions(group)}>
            Actions
          </Menu>
        ),
      })}
    >
      {([{ security_group: group }, groups]) => (
        <>
          {!group.stateful && <Notice>This group is stateless, so replies need rules of their own.</Notice>}
          <Rules group={group} groups={groups} direction="ingress" />
          <Rules group={group} groups={groups} direction="egress" />
        </>
      )}
    </DetailPage>
  );
}

function Remote({ rule, groups }: { rule: Rule; groups: SecurityGroup[] }) {
  const { remote_group_id: group, remote_address_group_id: addresses, remote_ip_prefix: prefix } = rule;
  if (group)
    return (
      <>
        Members of <ObjectLink area="security-groups" object={lookUp(groups, group)} />
      </>
    );
  if (addresses) return `Address group ${nameOf({ id: addresses })}`;
  return prefix && !prefix.endsWith("/0") ? <code>{prefix}</code> : "Any address";
}

function Rules({
  group,
  groups,
  direction,
}: {
  group: SecurityGroup;
  groups: SecurityGroup[];
  direction: Rule["direction"];
}) {
  const editable = useMayChange()(group.project_id);
  const word = direction === "ingress" ? "inbound" : "outbound";
  const title = direction === "ingress" ? "Inbound rules" : "Outbound rules";
  const nameable = groups.filter((g) => g.shared || g.project_id === group.project_id);
  const add = <AddRuleDialog group={group} groups={nameable} direction={direction} />;
  return (
    <Section
      title={title}
      actions={
        editable && (
          <DialogButton variant={direction === "ingress" ? "primary" : "secondary"} dialog={add}>
            Add {word} rule
          </DialogButton>
        )
      }
    >
      <Table
        label={title}
        rows={byName(rulesOf(group, direction).map((rule) => ({ ...rule, name: trafficOf(rule) })))}
        empty={`This group allows no ${word} connections.`}
        actions={({ id, name, ethertype }) => [
          editable &&
            confirmAction(
              "Delete",
              "Delete rule",
              `Delete the ${word} ${ethertype} rule "${name}"? This affects every server in the group.`,
              () => api.delete(`${rulesUrl}/${id}`),
            ),
        ]}
        columns={[
          { title: "Traffic", cell: (rule) => rule.name },
          {
            title: direction === "ingress" ? "From" : "To",
            cell: (rule) => <Remote rule={rule} groups={groups} />,
          },
          { title: "IP", cell: (rule) => rule.ethertype },
          { title: "Description", optional: true, cell: (rule) => rule.description },
        ]}
      />
    </Section>
  );
}
