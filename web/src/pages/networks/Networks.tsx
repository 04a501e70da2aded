import { Route, Routes } from "react-router";
import { useSession } from "../../auth/session";
import { Loaded, Page, Section, Table } from "../../components";
import { byName, DialogButton, Lines, ObjectLink } from "../../components/objects";
import { useProjectScope } from "../../components/projectScope";
import { subnetsOf, useNetworking, type Network } from "./model";
import { CreateNetworkDialog, ProviderNetworkDialog } from "./networkDialogs";
import { NetworkPage, NetworkBadges, useNetworkActions } from "./NetworkPage";
import { Topology } from "./Topology";
import { TraceButton } from "./TraceDialog";

export default function Networks() {
  return (
    <Routes>
      <Route index element={<NetworkList />} />
      <Route path=":id" element={<NetworkPage />} />
    </Routes>
  );
}

function NetworkList() {
  const { isAdmin } = useSession();
  const scope = useProjectScope();
  const actions = useNetworkActions();
  return (
    <Page
      title="Networks"
      description="What servers are connected to, and how they reach the outside."
      actions={
        <>
          {scope.toggle}
          <TraceButton />
          {isAdmin && <DialogButton dialog={<ProviderNetworkDialog />}>Create provider network</DialogButton>}
          <DialogButton variant="primary" dialog={<CreateNetworkDialog />}>
            Create network
          </DialogButton>
        </>
      }
    >
      <Loaded query={useNetworking(scope.projectId)}>
        {(n) => {
          const networks = n.networks.filter(
            (net) => net.shared || net["router:external"] || scope.shows(net.project_id),
          );
          return (
            <>
              {networks.length > 0 && <Topology networking={{ ...n, networks }} />}
              <Section title="List">
                <Table
                  label="Networks"
                  rows={byName(networks)}
                  empty="This project has no networks. Its servers need one to reach each other."
                  actions={(net) => actions(net, n)}
                  columns={[
                    { title: "Name", cell: (net) => <ObjectLink area="networks" object={net} /> },
                    {
                      title: "Subnets",
                      cell: (net) =>
                        net["kilonova:unmanaged"] ? (
                          "Unmanaged"
                        ) : (
                          <Lines
                            items={subnetsOf(net, n).map((s) => (
                              <code>{s.cidr}</code>
                            ))}
                          />
                        ),
                    },
                    { title: "Access", optional: true, cell: (net) => <NetworkBadges net={net} /> },
                    scope.column((net: Network) => net.project_id),
                    { title: "MTU", optional: true, numeric: true, cell: (net) => net.mtu },
                  ]}
                />
              </Section>
            </>
          );
        }}
      </Loaded>
    </Page>
  );
}
