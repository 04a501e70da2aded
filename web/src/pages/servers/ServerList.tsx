import { useState } from "react";
import { Link, useLocation, useSearchParams } from "react-router";
import { api, compute, identity, withQuery } from "../../api/client";
import { poll, useList } from "../../api/query";
import { useSession, type Named } from "../../auth/session";
import { Button, LinkButton, Loaded, Page, Table, Time } from "../../components";
import { count, nameOf, printable } from "../../format";
import { useServerActions } from "./actions";
import { BulkActions } from "./BulkActions";
import { useLoad } from "./choices";
import { Dash, HostLink, LinkTo, ServerStatus } from "./display";
import { apiFilters, Filters } from "./Filters";
import type { Server } from "./server";

const pageSize = 50;

export function ServerList() {
  const { isAdmin, canWrite } = useSession();
  const [params] = useSearchParams();
  const filters = apiFilters(params, isAdmin);
  // One server more than a page holds tells whether there is a next page.
  const path = withQuery(`${compute}/servers/detail`, {
    ...filters,
    limit: pageSize + 1,
    marker: params.get("marker"),
  });
  const query = useLoad([path], async () => (await api.get<{ servers: Server[] }>(path)).servers, poll.fast);
  const create = canWrite && (
    <LinkButton variant="primary" to="/servers/new">
      Create server
    </LinkButton>
  );
  return (
    <Page title="Servers" actions={create}>
      <Filters />
      <Loaded query={query}>
        {(servers) => (
          // The key drops the selection when the filter or the page changes.
          <Rows key={path} servers={servers.slice(0, pageSize)} allProjects={!!filters.all_tenants} />
        )}
      </Loaded>
      <Pages nextMarker={query.data?.[pageSize] && query.data[pageSize - 1]?.id} />
    </Page>
  );
}

function Rows({ servers, allProjects }: { servers: Server[]; allProjects: boolean }) {
  const { isAdmin, canWrite } = useSession();
  const actionsFor = useServerActions();
  const [ids, setIds] = useState<ReadonlySet<string>>(new Set());
  const projects = useList<Named>(allProjects && `${identity}/projects`, "projects", {
    every: poll.slow,
  }).data;
  const selected = servers.filter((server) => ids.has(server.id));
  // A server that leaves the page is no longer selected, even if it comes back.
  if (selected.length < ids.size) setIds(new Set(selected.map((server) => server.id)));
  return (
    <div className="stack server-rows">
      {servers.length > 0 && (
        <div className="row server-selection">
          <span className="muted">
            {selected.length
              ? `${selected.length} selected`
              : `${count(servers.length, "server")} on this page`}
          </span>
          {selected.length > 0 && <BulkActions servers={selected} onDone={() => setIds(new Set())} />}
        </div>
      )}
      <Table
        label="Servers"
        rows={servers}
        selection={canWrite ? { ids, set: setIds } : undefined}
        actions={canWrite ? actionsFor : undefined}
        empty={<Empty />}
        columns={[
          { title: "Name", cell: (s) => <Link to={`/servers/${s.id}`}>{nameOf(s)}</Link> },
          { title: "Status", cell: (s) => <ServerStatus server={s} /> },
          { title: "Addresses", optional: true, cell: (s) => <Addresses server={s} /> },
          { title: "Flavor", optional: true, cell: (s) => printable(s.flavor.original_name) },
          allProjects && {
            title: "Project",
            optional: true,
            cell: (s) => <LinkTo area="projects" id={s.tenant_id} among={projects} />,
          },
          isAdmin && {
            title: "Host",
            optional: true,
            cell: (s) => <HostLink name={s["OS-EXT-SRV-ATTR:host"]} />,
          },
          { title: "Created", optional: true, cell: (s) => <Time value={s.created} /> },
        ]}
      />
    </div>
  );
}

function Addresses({ server }: { server: Server }) {
  const addresses = Object.values(server.addresses).flatMap((list) => list.map(({ addr }) => addr));
  return addresses.length ? <span className="mono">{addresses.join(", ")}</span> : <Dash />;
}

function Empty() {
  const { canWrite } = useSession();
  const [params] = useSearchParams();
  if (params.has("marker")) return <p>There are no more servers.</p>;
  if (params.size > 0) {
    return (
      <>
        <p>No server matches these filters.</p>
        <LinkButton to="/servers">Clear the filters</LinkButton>
      </>
    );
  }
  return (
    <>
      <p>This project has no servers.</p>
      {canWrite && <Link to="/start">Follow the first steps to create one.</Link>}
    </>
  );
}

/** The API pages only forward, so the markers of the earlier pages are kept in the browser's history. */
function Pages({ nextMarker }: { nextMarker?: string }) {
  const [params, setParams] = useSearchParams();
  const earlier = (useLocation().state as string[] | null) ?? [];
  const marker = params.get("marker") ?? "";
  if (!marker && !nextMarker) return null;
  const open = (page: string | undefined, state: string[]) => {
    const next = new URLSearchParams(params);
    if (page) next.set("marker", page);
    else next.delete("marker");
    setParams(next, { state });
    scrollTo(0, 0);
  };
  return (
    <nav className="form-buttons" aria-label="Pages">
      <Button disabled={!marker} onClick={() => open(earlier.at(-1), earlier.slice(0, -1))}>
        {marker && earlier.length === 0 ? "First page" : "Previous page"}
      </Button>
      <Button disabled={!nextMarker} onClick={() => open(nextMarker, [...earlier, marker])}>
        Next page
      </Button>
    </nav>
  );
}
