import { Link } from "react-router";
import { cluster } from "../../../api/client";
import { useGet } from "../../../api/query";
import type { Schemas } from "../../../api/schemas";
import { Loaded, Meter, Properties, Section } from "../../../components";
import { bytes, count, MiB, percent } from "../../../format";
import { ActionButton } from "../actions";
import { describeSize, isPoweredOn, useHostIsDown, type Server } from "../server";

/** The newest steps may not have their samples yet. A sample before them is too old to be shown as live. */
const liveSteps = 3;

function Figures({ server, usage }: { server: Server; usage: Schemas["Usage"] }) {
  const latest = (key: string) =>
    usage.series[key]?.slice(-liveSteps).findLast((v) => v !== null) ?? undefined;
  const rate = (key: string) => (latest(key) === undefined ? "–" : `${bytes(latest(key) ?? 0)}/s`);
  const noSample = <span className="muted">No sample</span>;
  const sampled = (key: string, text: string) => (latest(key) === undefined ? noSample : text);
  const [cpu, memory] = [latest("cpu"), latest("memory")];
  const vcpus = count(server.flavor.vcpus, "vCPU");
  const total = server.flavor.ram * MiB;
  return (
    <>
      <Meter
        label="CPU"
        used={cpu ?? 0}
        limit={1}
        text={cpu === undefined ? `${vcpus}, no sample yet` : `${percent(cpu)} of ${vcpus}`}
      />
      <Meter
        label="Memory"
        used={memory ?? 0}
        limit={total}
        format={bytes}
        text={memory === undefined ? `${bytes(total)}, no sample yet` : undefined}
      />
      <Properties
        items={[
          ["Disk", sampled("disk_read", `${rate("disk_read")} read, ${rate("disk_write")} written`)],
          ["Network", sampled("network_in", `${rate("network_in")} in, ${rate("network_out")} out`)],
        ]}
      />
    </>
  );
}

export function LiveUsage({ server }: { server: Server }) {
  const hostIsDown = useHostIsDown(server);
  const running = isPoweredOn(server) && !hostIsDown;
  const query = useGet<{ usage: Schemas["Usage"] }>(
    running && `${cluster}/instances/${server.id}/usage?range=hour`,
  );
  const actions = (
    <>
      <Link to={`/servers/${server.id}/graphs`}>Over time</Link>
      <ActionButton small server={server} label="Resize" />
    </>
  );
  return (
    <Section title="Usage now" boxed actions={actions}>
      {running ? (
        <Loaded query={query}>{({ usage }) => <Figures server={server} usage={usage} />}</Loaded>
      ) : (
        <p className="muted">
          {hostIsDown ? "Its host does not answer." : "The server is not running."} It has{" "}
          {describeSize(server.flavor)}.
        </p>
      )}
    </Section>
  );
}
