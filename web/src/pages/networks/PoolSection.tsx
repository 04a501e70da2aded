import { api } from "../../api/client";
import { poll, useGet, useList } from "../../api/query";
import { useSession } from "../../auth/session";
import { Loaded, Menu, openDialog, perform, Section, Status, Table, type Actions } from "../../components";
import { confirmAction, DialogButton, useDeleteAction, type ApiObject } from "../../components/objects";
import { nameOf } from "../../format";
import { AddMembersDialog, AddMonitorDialog, algorithmNames, monitorsUrl, poolsUrl } from "./balancerDialogs";
import type { Balancer, Networking } from "./model";
import { DeviceLink } from "./NetworkPage";

export interface Pool extends ApiObject {
  protocol: string;
  lb_algorithm: string;
  healthmonitor_id: string | null;
  session_persistence: { type: string } | null;
}

interface Member {
  id: string;
  address: string;
  protocol_port: number;
  subnet_id: string | null;
  weight: number;
  operating_status: string;
}

interface Monitor {
  type: string;
  delay: number;
  url_path: string | null;
}

function endpointOf({ address, protocol_port: port }: Member): string {
  return address.includes(":") ? `[${address}]:${port}` : `${address}:${port}`;
}

function memberActions(poolUrl: string, member: Member): Actions {
  const url = `${poolUrl}/members/${member.id}`;
  const setWeight = (weight: number) => () => perform(() => api.put(url, { member: { weight } }));
  return [
    member.weight > 0
      ? { label: "Drain (weight 0)", run: setWeight(0) }
      : { label: "Resume (weight 1)", run: setWeight(1) },
    confirmAction(
      "Remove",
      "Remove member",
      `Remove ${endpointOf(member)} from the pool? Its connections will end.`,
      () => api.delete(url),
    ),
  ];
}

/** A pool of a load balancer, with its health check and the health of its members. */
export function PoolSection({ pool, balancer, n }: { pool: Pool; balancer: Balancer; n: Networking }) {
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
  const actions = [
    monitorUrl
      ? confirmAction(
          "Remove health check",
          "Remove health check",
          "Members that have failed will get connections again.",
          () => api.delete(monitorUrl),
        )
      : {
          label: "Add health check",
          run: () => openDialog(<AddMonitorDialog poolId={pool.id} protocol={pool.protocol} />),
        },
    deleteAction(url, pool, "Listeners that use it will refuse connections."),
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
      <Loaded query={members}>
        {(rows) => (
          <Table
            label={`Members of ${nameOf(pool)}`}
            rows={rows.map((member) => ({ ...member, name: endpointOf(member) }))}
            empty="This pool has no members, so connections are refused."
            actions={canWrite ? (member) => memberActions(url, member) : undefined}
            columns={[
              { title: "Member", cell: (m) => <code>{m.name}</code> },
              { title: "Health", cell: (m) => <Status value={m.operating_status} /> },
              { title: "Server", optional: true, cell: (m) => <DeviceLink port={portOf(m)} n={n} /> },
              { title: "Weight", optional: true, numeric: true, cell: (m) => m.weight },
            ]}
          />
        )}
      </Loaded>
    </Section>
  );
}
