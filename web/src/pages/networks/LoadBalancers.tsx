import { Route, Routes } from "react-router";
import { useSession } from "../../auth/session";
import { Loaded, Page, Table } from "../../components";
import { byName, DialogButton, lookUp, ObjectLink } from "../../components/objects";
import { useProjectScope } from "../../components/projectScope";
import { CreateBalancerDialog } from "./balancerDialogs";
import { BalancerPage, FloatingIpLink, useBalancerActions } from "./BalancerPage";
import { useRouting, type Balancer } from "./model";
import { BalancerHealth } from "./BalancerHealth";

export default function LoadBalancers() {
  return (
    <Routes>
      <Route index element={<BalancerList />} />
      <Route path=":id" element={<BalancerPage />} />
    </Routes>
  );
}

function BalancerList() {
  const { project } = useSession();
  const scope = useProjectScope();
  const actions = useBalancerActions();
  const networking = useRouting(scope.projectId, "balancers");
  return (
    <Page
      title="Load balancers"
      description="A load balancer spreads TCP connections, UDP flows or HTTP requests over several servers."
      actions={
        <>
          {scope.toggle}
          {networking.data && (
            <DialogButton
              variant="primary"
              dialog={<CreateBalancerDialog n={networking.data} projectId={project.id} />}
            >
              Create load balancer
            </DialogButton>
          )}
        </>
      }
    >
      <Loaded query={networking}>
        {(n) => (
          <Table
            label="Load balancers"
            rows={byName(n.balancers)}
            empty="There are no load balancers. They run on the hosts, so they need no image and no extra server."
            actions={(b) => actions(b, n)}
            columns={[
              { title: "Name", cell: (b) => <ObjectLink area="load-balancers" object={b} /> },
              { title: "Health", cell: (b) => <BalancerHealth balancer={b} /> },
              { title: "Address", cell: (b) => <code>{b.vip_address}</code> },
              { title: "Floating IP", optional: true, cell: (b) => <FloatingIpLink balancer={b} n={n} /> },
              {
                title: "Network",
                optional: true,
                cell: (b) => <ObjectLink area="networks" object={lookUp(n.networks, b.vip_network_id)} />,
              },
              scope.column((b: Balancer) => b.project_id),
              { title: "Listeners", optional: true, numeric: true, cell: (b) => b.listeners.length },
            ]}
          />
        )}
      </Loaded>
    </Page>
  );
}
