import { useState } from "react";
import { Button, Section } from "../../components";
import { count } from "../../format";
import { undrain } from "./actions";
import { drainLeft, type Drain, type Host } from "./nodes";
import { Reasons } from "./parts";

export function DrainProgress({ host, drain }: { host: Host; drain: Drain }) {
  const left = drainLeft(drain);
  // The API tells only what is left, so the bar starts from the most that this page has seen.
  const [total, setTotal] = useState(left);
  if (left > total) setTotal(left);
  const stuck = drain.stuck + drain.replicas_stuck + drain.volumes_stuck + drain.recovering_stuck;
  const remaining = [
    drain.left > 0 && `${count(drain.left, "server")} (${drain.moving} moving)`,
    drain.replicas > 0 && count(drain.replicas, "replica"),
    drain.volumes > 0 && count(drain.volumes, "volume or snapshot", "volumes or snapshots"),
  ].filter(Boolean);
  const progress = [
    remaining.length > 0 && `Left on the host: ${remaining.join(", ")}.`,
    drain.recovering > 0 && `Not protected again yet: ${count(drain.recovering, "server")}.`,
    drain.cold && "Cold moves are allowed.",
  ].filter(Boolean);
  return (
    <Section
      boxed
      title={left === 0 ? "The host is drained" : "Draining"}
      description={
        left === 0
          ? "Nothing is left on it, and it accepts no servers until you end the drain."
          : progress.join(" ")
      }
      actions={<Button onClick={() => undrain(host)}>End drain</Button>}
    >
      {left > 0 && <progress aria-label="Drain progress" max={total} value={total - left} />}
      {stuck > 0 && (
        <div>
          <h3>Cannot move now</h3>
          <Reasons lines={drain.blockers} total={stuck} types={drain.blocker_types} />
        </div>
      )}
    </Section>
  );
}
