// Why a server is on its host, and where its disks are copied. Only administrators can read this.

import { cluster } from "../../../api/client";
import { useGet } from "../../../api/query";
import type { Schemas } from "../../../api/schemas";
import { Loaded, Message, Properties, Section, Status, Time } from "../../../components";
import { count, printable } from "../../../format";
import { HostLink } from "../display";
import { words, type Server } from "../server";
import { ReplicaProgress } from "./ReplicaProgress";

type Decision = Schemas["Decision"];

type Replication = Schemas["Replication"];

/** Why each filter of the scheduler excludes a host. */
const exclusions: Record<string, string> = {
  requested_host: "another host was requested",
  avoided: "excluded for this request, such as the host that the server leaves",
  compute_state: "down, disabled, draining or a witness",
  server_group: "against the policy of the server group",
  same_host: "against the same_host hint",
  different_host: "against the different_host hint",
  near_host: "outside the requested address range",
  availability_zone: "in another availability zone",
  aggregate_instance_extra_specs: "not in an aggregate that the flavor asks for",
  traits: "without the required traits",
  compute_capabilities: "without the capabilities that the flavor asks for",
  image_properties: "unable to run the image",
  hypervisor: "with a hypervisor that cannot run it",
  networks: "not connected to the server's networks",
  machine_type: "without the server's machine type",
  live_migration: "not compatible for live migration",
  dedicated_hardware:
    "without the free devices, dedicated CPUs, huge pages or NUMA cells that the server needs",
  pool_space: "a pool of its disks is missing, draining or too full",
  capacity: "not enough free capacity",
};

const weighers: Record<string, string> = {
  cpu: "Free vCPUs",
  ram: "Free memory",
  disk: "Free disk",
  pressure: "I/O and memory pressure",
  image_locality: "Already has the image",
  server_group: "Members of the server group",
};

export function Placement({ server }: { server: Server }) {
  const path = `${cluster}/instances/${server.id}`;
  const placement = useGet<Schemas["Placement"]>(`${path}/placement`);
  const replication = useGet<Replication>(`${path}/replica`);
  const dedicated = placement.data?.dedicated;
  const host = server["OS-EXT-SRV-ATTR:host"];
  return (
    <>
      <Loaded query={placement}>
        {({ chosen, now }) => (
          <div className="columns">
            <Section
              title="Why this host"
              boxed
              description={
                chosen && (
                  <>
                    Decided <Time value={chosen.at} />
                  </>
                )
              }
            >
              {chosen ? <Explanation decision={chosen} verb="was" /> : <p>No host has been chosen yet.</p>}
              {host && chosen?.node_name && chosen.node_name !== host && (
                <p>
                  The server has since moved to <HostLink name={host} />.
                </p>
              )}
            </Section>
            <Section
              title="If it were placed now"
              boxed
              description="The same request, with the present load"
            >
              <Explanation decision={now} verb="would be" />
            </Section>
          </div>
        )}
      </Loaded>
      {dedicated && (
        <Section title="Dedicated hardware" boxed>
          <ul className="server-reasons">
            {dedicated.map((line, i) => (
              <li key={i}>{printable(line)}</li>
            ))}
          </ul>
        </Section>
      )}
      <Section title="Disk replica" boxed>
        <Loaded query={replication}>{(state) => <Replica {...state} />}</Loaded>
      </Section>
    </>
  );
}

function Explanation({ decision, verb }: { decision: Decision; verb: string }) {
  const { considered, removed = [], reasons = [], scores = [], node_name: chosen } = decision;
  const suitable = removed.reduce((left, { nodes }) => left - nodes, considered);
  return (
    <>
      {chosen ? (
        <p>
          <HostLink name={chosen} /> {verb} chosen{" "}
          {suitable > 1 ? `for its score among ${suitable} suitable hosts` : "as the only suitable host"}.
        </p>
      ) : (
        <p>No host {verb} suitable.</p>
      )}
      {removed.length > 0 && (
        <div>
          <h3>Excluded</h3>
          <ul className="server-reasons">
            {removed.map(({ filter, nodes }) => (
              <li key={filter}>
                {count(nodes, "host")}: {exclusions[filter] ?? words(filter)}
              </li>
            ))}
            {reasons.map((reason) => (
              <li key={reason} className="muted">
                {printable(reason)}
              </li>
            ))}
          </ul>
        </div>
      )}
      {scores.length > 0 && (
        <div className="server-scores">
          <h3>Score (higher is better)</h3>
          <Properties
            items={[
              ...scores.map((s): [string, string] => [
                weighers[s.weigher] ?? words(s.weigher),
                s.score.toFixed(2),
              ]),
              ["Total", <strong>{scores.reduce((sum, s) => sum + s.score, 0).toFixed(2)}</strong>],
            ]}
          />
        </div>
      )}
    </>
  );
}

const replicaStates: Record<string, string> = {
  current: "It has every write, so the server can start from it.",
  building: "It is being filled. The server cannot start from it yet.",
  stale: "It lacks writes and will be replaced. The server cannot start from it.",
};

function Replica({ asked, asked_third: three, why, replica, third }: Replication) {
  if (replica) {
    return (
      <Properties
        items={[
          [
            "State",
            <>
              <Status value={replica.state} /> {replicaStates[replica.state]}
            </>,
          ],
          !!replica.build && ["Progress", <ReplicaProgress build={replica.build} />],
          !!replica.why && ["Reason", <Message text={printable(replica.why)} />],
          ["Host", <HostLink name={replica.node} />],
          ["Size", `${replica.disk_gib} GiB`],
          ["Since", <Time value={replica.since} />],
          !!third && [
            three ? "Third copy" : "Moving to",
            <>
              <HostLink name={third.node} /> <Status value={third.state} /> {printable(third.why ?? "")}
              {third.build && <ReplicaProgress build={third.build} />}
            </>,
          ],
        ]}
      />
    );
  }
  if (asked) return <p>The server asks for a replica, but has none{why ? `: ${printable(why)}` : " yet"}.</p>;
  return (
    <p className="muted">
      The server has no replica. To keep a copy of its disks on a second host, add one under Protection on the
      summary.
    </p>
  );
}
