import { Link, Route, Routes, useParams } from "react-router";
import { poll, useGet } from "../../api/query";
import type { Reply } from "../../api/schemas";
import {
  Button,
  LinkButton,
  Loaded,
  Menu,
  Message,
  Meter,
  Notice,
  openDialog,
  Page,
  plainZone,
  Properties,
  Section,
  Tabs,
  Time,
} from "../../components";
import { bytes, count, GiB, goDuration, MiB, printable } from "../../format";
import { EventList } from "../events/EventList";
import { useIncidents } from "../incident/story";
import { ServerTable } from "../servers/ServerList";
import { capacityPath } from "../capacity/trend";
import { poolPath } from "../pools/pool";
import { UsageGraphs } from "../usage/UsageGraphs";
import { ConfirmDeadDialog, DrainDialog, hostActions } from "./actions";
import { Bmc, powerOn } from "./Bmc";
import { Disks } from "./Disks";
import { DrainProgress } from "./DrainProgress";
import { Hardware } from "./Hardware";
import { describeLoss, StrandedLink } from "./loss";
import {
  countServers,
  hostPath,
  nodeRoute,
  shownHost,
  useCheck,
  useHosts,
  useHostUsage,
  warningsOf,
  type Host,
} from "./nodes";
import { HostBadge, Reasons } from "./parts";
import { RollProgress } from "./Roll";
import { HostLog, System } from "./System";

const raftRoles: Record<Host["raft"], string> = {
  leader: "Leader and voter",
  voter: "Voter",
  spare: "Spare: it can replace a voter",
  stream: "Follows the log without a vote",
  none: "None",
};

export function HostPage() {
  const { name = "" } = useParams();
  const query = useGet<Reply<"getNodesByNode">>(nodeRoute(name), { every: poll.fast });
  const incidents = useIncidents().data;
  const host = query.data && shownHost(query.data.node, incidents);
  const path = hostPath(name);
  return (
    <Page
      title={printable(host?.name ?? name)}
      parent={{ label: "Hosts", to: "/hosts" }}
      status={host && <HostBadge host={host} />}
      actions={
        host && (
          <>
            {host.role === "hypervisor" && (
              <LinkButton to={capacityPath({ node: host.name })}>Trends</LinkButton>
            )}
            <Menu label="Actions" actions={hostActions(host)}>
              Actions
            </Menu>
            {host.state === "down" && !host.rebooting && host.bmc && (
              <Button variant="primary" onClick={() => powerOn(host)}>
                Power on
              </Button>
            )}
            {host.state === "up" && !host.drain && host.role !== "witness" && (
              <Button variant="primary" onClick={() => openDialog(<DrainDialog host={host} />)}>
                Drain
              </Button>
            )}
          </>
        )
      }
    >
      <Loaded query={query}>
        {() =>
          host && (
            <>
              <Trouble host={host} />
              <RollProgress host={host.name} />
              {host.drain && !host.rebooting && <DrainProgress host={host} drain={host.drain} />}
              <Tabs
                label="Host"
                tabs={[
                  { label: "Summary", to: path },
                  { label: `Servers (${host.instances})`, to: `${path}/servers` },
                  host.role === "hypervisor" && { label: "Hardware", to: `${path}/hardware` },
                  { label: "System", to: `${path}/system` },
                  { label: "Disks", to: `${path}/disks` },
                  { label: "Log", to: `${path}/log` },
                  { label: "Events", to: `${path}/events` },
                ]}
              />
              <Routes>
                <Route index element={<Summary host={host} />} />
                <Route
                  path="servers"
                  element={
                    <ServerTable
                      filters={{ host: host.name, all_projects: "true" }}
                      empty="The host has no servers."
                    />
                  }
                />
                <Route path="hardware" element={<Hardware host={host} />} />
                <Route path="system" element={<System host={host} />} />
                <Route path="log" element={<HostLog host={host} />} />
                <Route path="disks" element={<Disks host={host} />} />
                <Route path="events" element={<EventList filter={{ object: host.id }} />} />
              </Routes>
            </>
          )
        }
      </Loaded>
    </Page>
  );
}

function Trouble({ host }: { host: Host }) {
  const warnings = warningsOf(host);
  if (host.rebooting) return null;
  return (
    <>
      {host.state === "down" && (
        <Notice
          tone="warn"
          action={
            !host.lost?.confirmed && (
              <Button
                small
                variant="destructive"
                onClick={() => openDialog(<ConfirmDeadDialog host={host} />)}
              >
                Confirm dead
              </Button>
            )
          }
        >
          <strong>The host does not answer.</strong>{" "}
          {host.lost ? (
            <>
              It was declared dead <Time value={host.lost.at} />
              {host.lost.confirmed && ", and was confirmed to be off"}.
            </>
          ) : (
            `Its HA servers fail over after ${goDuration(host.lease.dead)} of silence.`
          )}{" "}
          {host.instances > 0 && `It still has ${count(host.instances, "server")}.`}
          {host.awaiting_fencing && (
            <>
              <p>These servers cannot start elsewhere until it returns or is confirmed dead:</p>
              <Reasons lines={host.awaiting_fencing} />
            </>
          )}
        </Notice>
      )}
      {host.why && host.status !== "enabled" && !host.lost && (
        <Notice tone="warn">
          <Message text={printable(host.why)} />
        </Notice>
      )}
      {host.missing_pools?.map((pool) => (
        <Notice key={pool} tone="warn">
          This host lacks the pool {pool}, so it takes no server with a disk there.{" "}
          <Link to={poolPath(pool)}>Add it to the pool.</Link>
        </Notice>
      ))}
      {warnings.length > 0 && (
        <Notice tone="warn">
          <strong>Warnings</strong>
          <ul className="plain-list">
            {warnings.map((warning) => (
              <li key={warning}>
                <Message text={printable(warning)} />
              </li>
            ))}
          </ul>
        </Notice>
      )}
    </>
  );
}

function Summary({ host }: { host: Host }) {
  const { platform, lease, used, limit } = host;
  const hypervisor = host.role === "hypervisor";
  const sample = useHostUsage(useHosts().data?.length ?? 0).data?.find(({ id }) => id === host.id);
  const totals = { memory: sample?.memory_total, disk_used: sample?.disk_total };
  const words = (...parts: (string | undefined)[]) => printable(parts.filter(Boolean).join(", "));
  return (
    <>
      <div className="columns">
        <Section boxed title="Details">
          <Properties
            items={[
              ["Address", <code>{host.address}</code>],
              !!host.data_address && ["Data address", <code>{host.data_address}</code>],
              !!host.management_link && ["Management link", host.management_link],
              !!host.data_link && ["Data link", host.data_link],
              ["Role", hypervisor ? "Hypervisor" : "Witness"],
              ["Raft role", raftRoles[host.raft]],
              ["Zone", printable(plainZone(host.zone))],
              !!host.encrypted && ["Encryption", "The data directory is encrypted."],
              [
                "Lease",
                `${lease.freeze ? `Freezes HA servers after ${goDuration(lease.freeze)}, or stops them` : "Stops HA servers"} after ${goDuration(lease.stop)} without renewal; declared dead after ${goDuration(lease.dead)}`,
              ],
              hypervisor && [
                "Platform",
                host.unsupported
                  ? words(host.hypervisor)
                  : words(platform?.accelerator ?? (host.kvm ? "kvm" : "no KVM"), platform?.machine_type),
              ],
              !!host.unsupported && ["Unsupported", words(...host.unsupported)],
              !!platform?.cpu_mode && ["Guest CPU", words(platform.cpu_mode, platform.cpu_model)],
              !!platform?.host_cpu && ["Host CPU", words(platform.host_cpu)],
              hypervisor && [
                "Bridges",
                words(...Object.entries(host.bridges ?? {}).map(([n, b]) => `${n} on ${b}`)),
              ],
              ["Version", printable(host.version)],
              ["Joined", <Time value={host.enrolled} />],
              ["ID", <code>{host.id}</code>],
            ]}
          />
          {host.traits && (
            <details>
              <summary>{count(host.traits.length, "trait")}</summary>
              <code>{words(...host.traits)}</code>
            </details>
          )}
        </Section>
        <div className="stack">
          {host.state === "up" && <Loss host={host} />}
          {hypervisor && (
            <Section boxed title="Promised to servers">
              <Meter label="vCPUs" used={used.vcpus} limit={limit.vcpus} />
              <Meter
                label="Memory"
                used={used.memory_mib * MiB}
                limit={limit.memory_mib * MiB}
                format={bytes}
              />
              <Meter label="Disk" used={used.disk_gib * GiB} limit={limit.disk_gib * GiB} format={bytes} />
              <p className="muted">
                {countServers(host)}, {host.ha_protected} with HA and {host.replicated} with a current
                replica.
              </p>
            </Section>
          )}
          <Bmc host={host} />
        </div>
      </div>
      {host.state === "up" && <UsageGraphs path={`${nodeRoute(host.id)}/usage`} totals={totals} />}
    </>
  );
}

function Loss({ host }: { host: Host }) {
  const query = useCheck(useHosts().data?.length ?? 0);
  const forecast = query.data?.nodes.find((f) => f.node === host.name);
  return (
    <Section boxed title="If this host fails">
      <Loaded query={query}>
        {() =>
          forecast && (
            <div>
              <p className="loss">{describeLoss(forecast)}</p>
              <StrandedLink forecast={forecast} />
              <Reasons
                lines={[
                  ...forecast.cannot_fail_over.first,
                  ...forecast.no_capacity.first.map((id) => `${id}: no other host could take it`),
                ]}
                total={forecast.cannot_fail_over.count + forecast.no_capacity.count}
              />
            </div>
          )
        }
      </Loaded>
    </Section>
  );
}
