import { Route, Routes } from "react-router";
import { Loaded, Page, Status, Table } from "../../components";
import { byName, DialogButton, Lines, lookUp, ObjectLink } from "../../components/objects";
import { useProjectScope } from "../../components/projectScope";
import { interfacesOf, useRouting, type Router } from "./model";
import { CreateRouterDialog } from "./routerDialogs";
import { Gateway, RouterPage, useRouterActions } from "./RouterPage";

export default function Routers() {
  return (
    <Routes>
      <Route index element={<RouterList />} />
      <Route path=":id" element={<RouterPage />} />
    </Routes>
  );
}

function RouterList() {
  const scope = useProjectScope();
  const actions = useRouterActions();
  return (
    <Page
      title="Routers"
      description="Routers connect private networks to each other and to the outside."
      actions={
        <>
          {scope.toggle}
          <DialogButton variant="primary" dialog={<CreateRouterDialog />}>
            Create router
          </DialogButton>
        </>
      }
    >
      <Loaded query={useRouting(scope.projectId, "routers")}>
        {(n) => (
          <Table
            label="Routers"
            rows={byName(n.routers)}
            empty="There are no routers. Without one, servers on a private network reach only each other."
            actions={(r) => actions(r, n)}
            columns={[
              { title: "Name", cell: (r) => <ObjectLink area="routers" object={r} /> },
              { title: "Status", cell: (r) => <Status value={r.status} /> },
              { title: "Gateway", optional: true, cell: (r) => <Gateway router={r} n={n} /> },
              {
                title: "Networks",
                cell: (r) => (
                  <Lines
                    items={interfacesOf(r, n).map((p) => (
                      <ObjectLink area="networks" object={lookUp(n.networks, p.network_id)} />
                    ))}
                  />
                ),
              },
              scope.column((r: Router) => r.project_id),
            ]}
          />
        )}
      </Loaded>
    </Page>
  );
}
