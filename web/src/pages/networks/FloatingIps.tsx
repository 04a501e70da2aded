import { Link, Route, Routes } from "react-router";
import { useSession } from "../../auth/session";
import { Loaded, Page, Status, Table } from "../../components";
import { byName, DialogButton, lookUp, ObjectLink } from "../../components/objects";
import { useProjectScope } from "../../components/projectScope";
import { count } from "../../format";
import { AllocateDialog } from "./floatingIpDialogs";
import { FloatingIpPage, Target, useFloatingIpActions } from "./FloatingIpPage";
import { named, useNetworking, type FloatingIp } from "./model";

export default function FloatingIps() {
  return (
    <Routes>
      <Route index element={<FloatingIpList />} />
      <Route path=":id" element={<FloatingIpPage />} />
    </Routes>
  );
}

function FloatingIpList() {
  const { project } = useSession();
  const scope = useProjectScope();
  const actions = useFloatingIpActions();
  const networking = useNetworking(scope.projectId, "floatingIps");
  return (
    <Page
      title="Floating IPs"
      description="Addresses on an external network that lead to a server or a load balancer."
      actions={
        <>
          {scope.toggle}
          {networking.data && (
            <DialogButton
              variant="primary"
              dialog={<AllocateDialog n={networking.data} projectId={project.id} />}
            >
              Allocate floating IP
            </DialogButton>
          )}
        </>
      }
    >
      <Loaded query={networking}>
        {(n) => (
          <Table
            label="Floating IPs"
            rows={byName(n.floatingIps.map(named))}
            empty="There are no floating IPs. One makes a server on a private network reachable from outside."
            actions={(ip) => actions(ip, n)}
            columns={[
              { title: "Address", cell: (ip) => <ObjectLink area="floating-ips" object={ip} /> },
              {
                title: "Leads to",
                cell: (ip) =>
                  ip.port_forwardings.length > 0 ? (
                    <Link to={`/floating-ips/${ip.id}`}>
                      {count(ip.port_forwardings.length, "port forwarding")}
                    </Link>
                  ) : (
                    <Target portId={ip.port_id} address={ip.fixed_ip_address} n={n} />
                  ),
              },
              { title: "Status", optional: true, cell: (ip) => <Status value={ip.status} /> },
              {
                title: "Network",
                optional: true,
                cell: (ip) => (
                  <ObjectLink area="networks" object={lookUp(n.networks, ip.floating_network_id)} />
                ),
              },
              scope.column((ip: FloatingIp) => ip.project_id),
              { title: "Description", optional: true, cell: (ip) => ip.description },
            ]}
          />
        )}
      </Loaded>
    </Page>
  );
}
