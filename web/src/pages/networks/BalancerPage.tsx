import { Link } from "react-router";
import { api } from "../../api/client";
import { useGet, useList } from "../../api/query";
import { useSession } from "../../auth/session";
import {
  Loaded,
  Menu,
  Notice,
  openDialog,
  Properties,
  Section,
  Table,
  Time,
  type Actions,
} from "../../components";
import {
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
import { bytes, count, nameOf } from "../../format";
import { AddListenerDialog, protocolNames } from "./balancerDialogs";
import { EditListenerDialog } from "./balancerEdits";
import { BalancerHealth } from "./BalancerHealth";
import { listenersUrl, poolsUrl, speaksHttp, type Listener, type Pool } from "./balancerParts";
import { Certificates, ReplaceCertificateDialog } from "./certificates";
import { AddFloatingIpDialog } from "./floatingIpDialogs";
import { balancersUrl, named, useNetworking, type Balancer, type Networking } from "./model";
import { PolicySection } from "./PolicySection";
import { PoolSection } from "./PoolSection";

interface Statistics {
  active_connections: number;
  total_connections: number;
  bytes_in: number;
  bytes_out: number;
}

function withName(listener: Listener) {
  return { ...listener, name: `${protocolNames[listener.protocol]} ${listener.protocol_port}` };
}

interface Props {
  balancer: Balancer;
  n: Networking;
}

function floatingIpOf({ balancer, n }: Props) {
  return n.floatingIps.find((ip) => ip.port_id === balancer.vip_port_id);
}

export function FloatingIpLink(props: Props) {
  const ip = floatingIpOf(props);
  return ip ? <ObjectLink area="floating-ips" object={named(ip)} /> : <span className="muted">–</span>;
}

export function useBalancerActions(): (balancer: Balancer, n: Networking) => Actions {
  const { canWrite, isAdmin } = useSession();
  const deleteAction = useDeleteAction("load balancer", "load-balancers");
  return (balancer, n) => {
    if (!canWrite) return [];
    const url = `${balancersUrl}/${balancer.id}`;
    const port = {
      id: balancer.vip_port_id,
      network_id: balancer.vip_network_id,
      project_id: balancer.project_id,
    };
    return [
      !floatingIpOf({ balancer, n }) && {
        label: "Add floating IP",
        run: () => openDialog(<AddFloatingIpDialog port={port} n={n} />),
      },
      editAction("load balancer", "loadbalancer", url, balancer),
      isAdmin &&
        confirmAction(
          "Move to another host",
          "Move load balancer",
          `Move ${nameOf(balancer)} to another host? Its connections will end.`,
          () => api.put(`${url}/failover`),
        ),
      deleteAction(
        `${url}?cascade=true`,
        balancer,
        "Its listeners, pools and health checks are deleted too. The servers and the floating IP stay.",
      ),
    ];
  };
}

export function BalancerPage() {
  const { project } = useSession();
  const actions = useBalancerActions();
  const query = useGet<{ loadbalancer: Balancer }>(`${balancersUrl}/${usePathId()}`);
  return (
    <DetailPage
      kind="Load balancer"
      parent={{ label: "Load balancers", to: "/load-balancers" }}
      query={together(query, useNetworking(query.data?.loadbalancer.project_id ?? project.id))}
      head={([{ loadbalancer: balancer }, n]) => ({
        title: nameOf(balancer),
        status: <BalancerHealth balancer={balancer} />,
        description: balancer.description,
        actions: (
          <Menu label="Actions" actions={actions(balancer, n)}>
            Actions
          </Menu>
        ),
      })}
    >
      {([{ loadbalancer: balancer }, n]) => (
        <>
          {balancer.fault && <Notice tone="bad">{balancer.fault}</Notice>}
          <Details balancer={balancer} n={n} />
        </>
      )}
    </DetailPage>
  );
}

function Details({ balancer, n }: Props) {
  const filter = `?loadbalancer_id=${balancer.id}`;
  const statistics = useGet<{ stats: Statistics }>(`${balancersUrl}/${balancer.id}/stats`);
  const parts = together(
    useList<Listener>(listenersUrl + filter, "listeners"),
    useList<Pool>(poolsUrl + filter, "pools"),
  );
  const pools = (parts.data?.[1] ?? []).map((pool, i) => ({ ...pool, name: pool.name || `${i + 1}` }));
  return (
    <>
      <Section title="Details" boxed>
        <Properties
          items={[
            ["Address", <code>{balancer.vip_address}</code>],
            ["Floating IP", <FloatingIpLink balancer={balancer} n={n} />],
            ["Network", <ObjectLink area="networks" object={lookUp(n.networks, balancer.vip_network_id)} />],
            [
              "Traffic",
              <Loaded query={statistics}>
                {({ stats: s }) =>
                  `${s.active_connections} of ${count(s.total_connections, "connection")} open, ${bytes(s.bytes_in)} in, ${bytes(s.bytes_out)} out`
                }
              </Loaded>,
            ],
            ["Created", <Time value={balancer.created_at} />],
            ["ID", <code>{balancer.id}</code>],
          ]}
        />
        <p className="muted">
          Connections and health checks come from {balancer.vip_address}. The members'{" "}
          <Link to="/security-groups">security groups</Link> must allow them.
        </p>
      </Section>
      <Loaded query={parts}>
        {([listeners]) => (
          <>
            <Listeners balancer={balancer} n={n} listeners={listeners} pools={pools} />
            {listeners
              .filter((listener) => speaksHttp(listener.protocol))
              .map((listener) => (
                <PolicySection key={listener.id} listener={withName(listener)} pools={pools} />
              ))}
            {pools.map((pool) => (
              <PoolSection
                key={pool.id}
                pool={pool}
                listeners={listeners.map(withName)}
                balancer={balancer}
                n={n}
              />
            ))}
          </>
        )}
      </Loaded>
    </>
  );
}

function Listeners({ balancer, n, listeners, pools }: Props & { listeners: Listener[]; pools: Pool[] }) {
  const { canWrite } = useSession();
  return (
    <Section
      title="Listeners"
      actions={
        <DialogButton
          dialog={<AddListenerDialog balancer={balancer} n={n} listeners={listeners} pools={pools} />}
        >
          Add listener
        </DialogButton>
      }
    >
      <Table
        label="Listeners"
        rows={listeners.map(withName)}
        empty="This load balancer listens on no port."
        actions={(listener) => [
          canWrite && {
            label: "Edit",
            run: () =>
              openDialog(<EditListenerDialog listener={listener} listeners={listeners} pools={pools} />),
          },
          canWrite &&
            listener.protocol === "TERMINATED_HTTPS" && {
              label: "Replace certificate",
              run: () => openDialog(<ReplaceCertificateDialog listenerId={listener.id} />),
            },
          canWrite &&
            confirmAction(
              "Delete",
              "Delete listener",
              `Stop accepting connections on ${listener.name}? ${speaksHttp(listener.protocol) ? "Its policies are deleted too. " : ""}Its pool stays, and another listener can use it.`,
              () => api.delete(`${listenersUrl}/${listener.id}`),
            ),
        ]}
        columns={[
          { title: "Port", cell: (l) => l.name },
          { title: "Health", cell: (l) => <BalancerHealth balancer={balancer} listener={l} /> },
          {
            title: "Pool",
            cell: (l) => (l.default_pool_id ? nameOf(lookUp(pools, l.default_pool_id)) : "None"),
          },
          listeners.some((l) => l["kilonova:certificates"]) && {
            title: "Certificate",
            cell: (l) => <Certificates all={l["kilonova:certificates"] ?? []} />,
          },
          { title: "Clients", optional: true, cell: (l) => l.allowed_cidrs?.join(", ") || "Any address" },
        ]}
      />
    </Section>
  );
}
