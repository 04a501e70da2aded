import { useLocation, useNavigate } from "react-router";
import { api } from "../../api/client";
import { useGet } from "../../api/query";
import { useSession } from "../../auth/session";
import { Menu, openDialog, Properties, Section, Status, Table, Time, type Actions } from "../../components";
import {
  confirmAction,
  DetailPage,
  DialogButton,
  lookUp,
  ObjectLink,
  together,
  usePathId,
} from "../../components/objects";
import { AssociateDialog, ForwardPortDialog } from "./floatingIpDialogs";
import { floatingIpsUrl, isFree, useNetworking, type FloatingIp, type Networking } from "./model";
import { DeviceLink } from "./NetworkPage";

export function useFloatingIpActions(): (ip: FloatingIp, n: Networking) => Actions {
  const { canWrite } = useSession();
  const navigate = useNavigate();
  const { pathname } = useLocation();
  return (ip, n) => {
    if (!canWrite) return [];
    const url = `${floatingIpsUrl}/${ip.id}`;
    const address = ip.floating_ip_address;
    const release = async () => {
      for (const { id } of ip.port_forwardings) await api.delete(`${url}/port_forwardings/${id}`);
      await api.delete(url);
      if (pathname.endsWith(ip.id)) await navigate("/floating-ips", { replace: true });
    };
    return [
      isFree(ip) && { label: "Associate", run: () => openDialog(<AssociateDialog ip={ip} n={n} />) },
      !ip.port_id && { label: "Forward a port", run: () => openDialog(<ForwardPortDialog ip={ip} n={n} />) },
      !!ip.port_id &&
        confirmAction(
          "Disassociate",
          "Disassociate floating IP",
          `Connections to ${address} will end. The project keeps the address.`,
          () => api.put(url, { floatingip: { port_id: null } }),
        ),
      confirmAction(
        "Release",
        "Release floating IP",
        `Release ${address}? Connections to it will end, and another project may get it.`,
        release,
      ),
    ];
  };
}

export function Target({
  portId,
  address,
  n,
}: {
  portId: string | null;
  address: string | null;
  n: Networking;
}) {
  if (!portId) return <span className="muted">Nothing</span>;
  return (
    <>
      <DeviceLink port={n.ports.find(({ id }) => id === portId)} n={n} />{" "}
      <code className="muted">{address}</code>
    </>
  );
}

export function FloatingIpPage() {
  const { project } = useSession();
  const actions = useFloatingIpActions();
  const query = useGet<{ floatingip: FloatingIp }>(`${floatingIpsUrl}/${usePathId()}`);
  return (
    <DetailPage
      kind="Floating IP"
      parent={{ label: "Floating IPs", to: "/floating-ips" }}
      query={together(query, useNetworking(query.data?.floatingip.project_id ?? project.id))}
      head={([{ floatingip: ip }, n]) => ({
        title: ip.floating_ip_address,
        status: <Status value={ip.status} />,
        description: ip.description,
        actions: (
          <Menu label="Actions" actions={actions(ip, n)}>
            Actions
          </Menu>
        ),
      })}
    >
      {([{ floatingip: ip }, n]) => (
        <>
          <Section title="Details" boxed>
            <Properties
              items={[
                ip.port_forwardings.length === 0 && [
                  "Leads to",
                  <Target portId={ip.port_id} address={ip.fixed_ip_address} n={n} />,
                ],
                [
                  "Network",
                  <ObjectLink area="networks" object={lookUp(n.networks, ip.floating_network_id)} />,
                ],
                [
                  "Router",
                  ip.router_id && <ObjectLink area="routers" object={lookUp(n.routers, ip.router_id)} />,
                ],
                ["Allocated", <Time value={ip.created_at} />],
                ["ID", <code>{ip.id}</code>],
              ]}
            />
          </Section>
          {!ip.port_id && <Forwardings ip={ip} n={n} />}
        </>
      )}
    </DetailPage>
  );
}

function portsText(range: string): string {
  return [...new Set(range.split(":"))].join("–");
}

function Forwardings({ ip, n }: { ip: FloatingIp; n: Networking }) {
  const { canWrite } = useSession();
  return (
    <Section
      title="Port forwarding"
      actions={<DialogButton dialog={<ForwardPortDialog ip={ip} n={n} />}>Forward a port</DialogButton>}
    >
      <Table
        label="Port forwarding"
        rows={ip.port_forwardings.map((f) => ({
          ...f,
          name: `${f.protocol.toUpperCase()} ${portsText(f.external_port_range)}`,
        }))}
        empty="Forward single ports to share this address between several servers."
        actions={({ id, name }) => [
          canWrite &&
            confirmAction("Remove", "Remove port forwarding", `Stop forwarding ${name}?`, () =>
              api.delete(`${floatingIpsUrl}/${ip.id}/port_forwardings/${id}`),
            ),
        ]}
        columns={[
          { title: "Port", cell: (f) => f.name },
          {
            title: "Leads to",
            cell: (f) => <Target portId={f.internal_port_id} address={f.internal_ip_address} n={n} />,
          },
          { title: "Internal port", cell: (f) => portsText(f.internal_port_range) },
        ]}
      />
    </Section>
  );
}
