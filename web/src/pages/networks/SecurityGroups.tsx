import { Route, Routes, useNavigate } from "react-router";
import { api, network } from "../../api/client";
import { useGet } from "../../api/query";
import { useSession } from "../../auth/session";
import {
  Affected,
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
  type ApiObject,
} from "../../components/objects";
import { useMayChange, useProjectScope } from "../../components/projectScope";
import { count, nameOf } from "../../format";
import { addressesOf, deviceOf, portName, usedBy, useNetworking, type Networking, type Port } from "./model";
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

function portsWith(group: SecurityGroup, n: Networking): Port[] {
  return n.ports.filter((port) => port.security_groups.includes(group.id));
}

/** Describes the rules of other groups that name a group. */
function rulesNaming(group: SecurityGroup, groups: SecurityGroup[]): string[] {
  return byName(groups.filter(({ id }) => id !== group.id)).flatMap((other) =>
    other.security_group_rules
      .filter((rule) => rule.remote_group_id === group.id)
      .map(
        (rule) =>
          `${nameOf(other)}: ${trafficOf(rule)}, ${rule.direction === "ingress" ? "inbound" : "outbound"} ${rule.ethertype}`,
      ),
  );
}

function useGroupActions(): (group: SecurityGroup, groups: SecurityGroup[], n: Networking) => Actions {
  const mayChange = useMayChange();
  const deleteAction = useDeleteAction("security group", "security-groups");
  return (group, groups, n) => {
    const url = `${groupsUrl}/${group.id}`;
    if (!mayChange(group.project_id) || group.name === "default") return [];
    const consequence = (
      <Affected items={rulesNaming(group, groups)}>
        These rules of other groups name it, and are deleted too:
      </Affected>
    );
    return [
      editAction("security group", "security_group", url, group),
      { ...deleteAction(url, group, consequence), disabled: usedBy(portsWith(group, n), n) },
    ];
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
      <Loaded query={together(useSecurityGroups(), useNetworking(scope.projectId))}>
        {([groups, n]) => (
          <Table
            label="Security groups"
            rows={byName(groups.filter((g) => g.shared || scope.shows(g.project_id)))}
            empty="This project has no security groups."
            actions={(g) => actions(g, groups, n)}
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
  const { isAdmin, project } = useSession();
  const actions = useGroupActions();
  const query = useGet<{ security_group: SecurityGroup }>(`${groupsUrl}/${usePathId()}`);
  const owner = (isAdmin && query.data?.security_group.project_id) || project.id;
  return (
    <DetailPage
      kind="Security group"
      parent={{ label: "Security groups", to: "/security-groups" }}
      query={together(query, useSecurityGroups(), useNetworking(owner))}
      head={([{ security_group: group }, groups, n]) => ({
        title: nameOf(group),
        description: group.description,
        actions: (
          <Menu label="Actions" actions={actions(group, groups, n)}>
            Actions
          </Menu>
        ),
      })}
    >
      {([{ security_group: group }, groups, n]) => (
        <>
          {!group.stateful && <Notice>This group is stateless, so replies need rules of their own.</Notice>}
          <Rules group={group} groups={groups} direction="ingress" />
          <Rules group={group} groups={groups} direction="egress" />
          <Servers ports={portsWith(group, n)} n={n} />
        </>
      )}
    </DetailPage>
  );
}

function Servers({ ports, n }: { ports: Port[]; n: Networking }) {
  const rows = ports.map((port) => {
    const device = deviceOf(port, n);
    return { id: port.id, name: device ? nameOf(device.object) : `Port ${portName(port)}`, device, port };
  });
  return (
    <Section title="Servers">
      <Table
        label="Servers"
        rows={byName(rows)}
        empty="No server is in this group. Add one under its Hardware tab."
        columns={[
          { title: "Name", cell: ({ device, name }) => (device ? <ObjectLink {...device} /> : name) },
          { title: "Address", cell: ({ port }) => <code>{addressesOf(port).join(", ")}</code> },
          {
            title: "Network",
            optional: true,
            cell: ({ port }) => <ObjectLink area="networks" object={lookUp(n.networks, port.network_id)} />,
          },
        ]}
      />
    </Section>
  );
}

function Remote({ rule, groups }: { rule: Rule; groups: SecurityGroup[] }) {
  const { remote_group_id: group, remote_address_group_id: addresses, remote_ip_prefix: prefix } = rule;
  const named = useGet<{ address_group: ApiObject }>(
    !!addresses && `${network}/address-groups/${addresses}`,
  ).data;
  if (group && !groups.some(({ id }) => id === group)) return "Members of another project's group";
  if (group)
    return (
      <>
        Members of <ObjectLink area="security-groups" object={lookUp(groups, group)} />
      </>
    );
  if (addresses) return named ? `Address group ${nameOf(named.address_group)}` : "An address group";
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
