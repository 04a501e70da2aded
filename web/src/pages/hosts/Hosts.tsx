import { Route, Routes } from "react-router";
import { useOutage } from "../../api/outage";
import { Badge, Button, Loaded, openDialog, Page, plainZone, Table } from "../../components";
import { count, percent, printable } from "../../format";
import { hostActions } from "./actions";
import { Failover } from "./Failover";
import { HostPage } from "./HostPage";
import { AddHostDialog, JoinTokens } from "./JoinTokens";
import { describeLoss, verdictOf } from "./loss";
import { useCheck, useHosts, useHostUsage, warningsOf, type Host, type Resources } from "./nodes";
import { HostBadge, HostLink } from "./parts";
import { QuorumHosts } from "./QuorumHosts";
import { Rebalancing } from "./Rebalance";
import { RollDialog, RollProgress, UpdateDialog } from "./Roll";
import { ShutdownDialog, ShutdownProgress } from "./Shutdown";
import { Verification } from "./Verification";

export default function Hosts() {
  return (
    <Routes>
      <Route index element={<HostList />} />
      <Route path=":name/*" element={<HostPage />} />
    </Routes>
  );
}

function HostList() {
  const query = useHosts();
  const hosts = query.data;
  const quorum = useOutage()?.quorum;
  if (quorum) {
    return (
      <Page title="Hosts">
        <QuorumHosts quorum={quorum} />
      </Page>
    );
  }
  return (
    <Page
      title="Hosts"
      description="The machines of the cluster. Any of them can serve this page and the API."
      actions={
        hosts && (
          <>
            <Button onClick={() => openDialog(<UpdateDialog />)}>Install all updates</Button>
            <Button onClick={() => openDialog(<RollDialog />)}>Upgrade or reboot</Button>
            <Button variant="destructive" onClick={() => openDialog(<ShutdownDialog />)}>
              Shut down
            </Button>
            <Button variant="primary" onClick={() => openDialog(<AddHostDialog hosts={hosts} />)}>
              Add a host
            </Button>
          </>
        )
      }
    >
      <ShutdownProgress />
      <RollProgress />
      <Loaded query={query}>{(rows) => <HostTable hosts={rows} />}</Loaded>
      {hosts && <Failover />}
      {hosts && hosts.length > 1 && <Rebalancing />}
      {hosts && <Verification hosts={hosts.map((host) => host.name)} />}
      <JoinTokens />
    </Page>
  );
}

function HostTable({ hosts }: { hosts: Host[] }) {
  const forecasts = new Map(useCheck(hosts.length).data?.nodes.map((f) => [f.node, f]));
  const usage = new Map(useHostUsage(hosts.length).data?.map((u) => [u.id, u]));
  const load = (host: Host, resource: keyof Resources, used: number | undefined) =>
    host.limit[resource] > 0 && (
      <span>
        {percent(host.used[resource] / host.limit[resource])}
        <span className="muted"> / {used === undefined || Number.isNaN(used) ? "–" : percent(used)}</span>
      </span>
    );
  return (
    <div className="stack">
      <Table
        label="Hosts"
        rows={hosts}
        empty="There are no hosts."
        actions={hostActions}
        columns={[
          { title: "Name", cell: (host) => <HostLink name={host.name} /> },
          {
            title: "State",
            cell: (host) => (
              <div className="row">
                <HostBadge host={host} />
                {warningsOf(host).length > 0 && (
                  <Badge tone="warn">{count(warningsOf(host).length, "warning")}</Badge>
                )}
              </div>
            ),
          },
          {
            title: "Role",
            optional: true,
            cell: (host) => (host.role === "witness" ? `${host.raft}, witness` : host.raft),
          },
          { title: "Address", optional: true, cell: (host) => <code>{host.address}</code> },
          { title: "Zone", optional: true, cell: (host) => printable(plainZone(host.zone)) },
          { title: "Servers", numeric: true, cell: (host) => host.instances },
          hosts.some((host) => host.inRecycleBin) && {
            title: "In recycle bin",
            numeric: true,
            optional: true,
            cell: (host) => host.inRecycleBin,
          },
          {
            title: "CPU",
            optional: true,
            numeric: true,
            cell: (host) => load(host, "vcpus", usage.get(host.id)?.cpu),
          },
          {
            title: "Memory",
            optional: true,
            numeric: true,
            cell: (host) => {
              const u = usage.get(host.id);
              return load(host, "memory_mib", u && u.memory / u.memory_total);
            },
          },
          {
            title: "If it fails",
            optional: true,
            cell: (host) => {
              const forecast = host.state === "up" && forecasts.get(host.name);
              return (
                forecast && (
                  <span className="muted" title={describeLoss(forecast)}>
                    {verdictOf(forecast).label}
                  </span>
                )
              );
            },
          },
        ]}
      />
      <p className="muted host-note">
        CPU and memory show the share that is promised to servers, then the share in use.
      </p>
    </div>
  );
}
