import { api } from "../../api/client";
import { poll, useGet, useList } from "../../api/query";
import { useSession } from "../../auth/session";
import {
  Affected,
  Badge,
  Loaded,
  Menu,
  Notice,
  openDialog,
  perform,
  Section,
  Status,
  Table,
  type Actions,
} from "../../components";
import { confirmAction, DialogButton, useDeleteAction, type ApiObject } from "../../components/objects";
import { nameOf } from "../../format";
import { AddMembersDialog, algorithmNames } from "./balancerDialogs";
import { EditMemberDialog, EditPoolDialog, MonitorDialog } from "./balancerEdits";
import {
  endpointOf,
  monitorsUrl,
  policiesUrl,
  poolsUrl,
  resumeWeight,
  withWeight,
  type Listener,
  type Member,
  type Monitor,
  type Pool,
} from "./balancerParts";
import { listOf, type Balancer, type Networking } from "./model";
import { DeviceLink } from "./NetworkPage";

function weightOf(member: Member): string {
  const notes = [member.weight === 0 && "drained", member.backup && "backup"].filter(Boolean);
  return `${resumeWeight(member)}${notes.length > 0 ? ` (${notes.join(", ")})` : ""}`;
}

function memberActions(poolUrl: string, member: Member): Actions {
  const url = `${poolUrl}/members/${member.id}`;
  const drains = member.weight > 0;
  return [
    { label: "Edit", run: () => openDialog(<EditMemberDialog url={url} member={member} />) },
    {
      label: drains ? "Drain" : "Resume",
      run: () => perform(() => api.put(url, { member: withWeight(member, resumeWeight(member), drains) })),
    },
    confirmAction(
      "Remove",
      "Remove member",
      `Remove ${endpointOf(member)} from the pool? Its connections will end.`,
      () => api.delete(url),
    ),
  ];
}

interface Props {
  pool: Pool;
  listeners: (Listener & ApiObject)[];
  balancer: Balancer;
  n: Networking;
}

/** A pool of a load balancer, with its health check and the health of its members. */
export function PoolSection({ pool, listeners, balancer, n }: Props) {
  const { canWrite } = useSession();
  const deleteAction = useDeleteAction("pool", "pools");
  const url = `${poolsUrl}/${pool.id}`;
  const monitorUrl = !!pool.healthmonitor_id && `${monitorsUrl}/${pool.healthmonitor_id}`;
  const monitor = useGet<{ healthmonitor: Monitor }>(monitorUrl).data?.healthmonitor;
  const members = useList<Member>(`${url}/members`, "members", { every: poll.fast });
  const check =
    monitor &&
    `${monitor.type} check${monitor.url_path ? ` of ${monitor.url_path}` : ""} every ${monitor.delay} s.`;
  const portOf = (m: Member) =>
    n.ports.find((p) =>
      p.fixed_ips.some(
        (ip) => ip.ip_address === m.address && ip.subnet_id === (m.subnet_id ?? balancer.vip_subnet_id),
      ),
    );
  const policies = useList<ApiObject>(`${policiesUrl}?redirect_pool_id=${pool.id}`, "l7policies").data ?? [];
  const unused = pool.listeners.length === 0;
  const consequence = (
    <Affected items={listeners.filter((l) => l.default_pool_id === pool.id).map(nameOf)}>
      These listeners will refuse connections:
    </Affected>
  );
  const actions = [
    { label: "Edit", run: () => openDialog(<EditPoolDialog pool={pool} />) },
    {
      label: `${monitorUrl ? "Edit" : "Add"} health check`,
      disabled: !!monitorUrl && !monitor && "The health check has not loaded yet.",
      run: () => openDialog(<MonitorDialog pool={pool} monitor={monitor} />),
    },
    !!monitorUrl &&
      confirmAction(
        "Remove health check",
        "Remove health check",
        "Members that have failed will get connections again.",
        () => api.delete(monitorUrl),
      ),
    {
      ...deleteAction(url, pool, consequence),
      disabled:
        policies.length > 0 && `Delete the policies that send to it first: ${listOf(policies.map(nameOf))}.`,
    },
  ];
  const add = (
    <AddMembersDialog
      poolId={pool.id}
      existing={members.data ?? []}
      subnetId={balancer.vip_subnet_id}
      n={n}
    />
  );
  return (
    <Section
      title={`Pool ${nameOf(pool)}`}
      description={[
        `${algorithmNames[pool.lb_algorithm]}.`,
        pool.protocol.startsWith("PROXY") && "PROXY protocol.",
        pool.session_persistence?.type.endsWith("COOKIE") && "A cookie keeps a browser with one member.",
        monitorUrl ? check : "No health check.",
      ]
        .filter(Boolean)
        .join(" ")}
      actions={
        canWrite && (
          <>
            <DialogButton dialog={add} disabled={!members.data}>
              Add members
            </DialogButton>
            <Menu label={`Actions for pool ${nameOf(pool)}`} actions={actions} />
          </>
        )
      }
    >
      {unused && <Notice tone="warn">No listener uses this pool, so its members get no connections.</Notice>}
      <Loaded query={members}>
        {(rows) => (
          <Table
            label={`Members of ${nameOf(pool)}`}
            rows={rows.map((member) => ({ ...member, name: endpointOf(member) }))}
            empty="This pool has no members, so connections are refused."
            actions={canWrite ? (member) => memberActions(url, member) : undefined}
            columns={[
              { title: "Member", cell: (m) => <code>{m.name}</code> },
              {
                title: "Health",
                cell: (m) => (unused ? <Badge>not in use</Badge> : <Status value={m.operating_status} />),
              },
              { title: "Server", optional: true, cell: (m) => <DeviceLink port={portOf(m)} n={n} /> },
              { title: "Weight", optional: true, numeric: true, cell: weightOf },
            ]}
          />
        )}
      </Loaded>
    </Section>
  );
}
