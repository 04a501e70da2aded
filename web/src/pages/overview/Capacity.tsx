import { useQuery } from "@tanstack/react-query";
import { Link } from "react-router";
import { Loaded, Meter, Section } from "../../components";
import { bytes, percent } from "../../format";
import { capacityQuery, type Resource } from "../capacity/trend";

const groups: Record<string, Record<string, string>> = {
  "Promised to servers": { promised_vcpus: "vCPUs", promised_memory: "Memory", promised_disk: "Disk" },
  "Really used": { cpu: "CPU", memory: "Memory", disk: "Disk" },
};

function Gauge({ label, resource }: { label: string; resource?: Resource }) {
  if (typeof resource?.used !== "number")
    return <Meter label={label} used={0} limit={0} text="Not reported yet" />;
  const { used, limit, unit } = resource;
  return (
    <Meter
      label={label}
      used={used}
      limit={limit ?? -1}
      format={unit === "bytes" ? bytes : undefined}
      text={unit === "share" ? `${percent(used)} on average` : undefined}
    />
  );
}

/** Compares what servers were promised with what the hosts measure. */
export function Capacity() {
  return (
    <Section title="Capacity" actions={<Link to="/capacity">History and trends</Link>}>
      <Loaded query={useQuery(capacityQuery({}, "day"))}>
        {({ capacity: { resources } }) => (
          <div className="panel capacity">
            {Object.entries(groups).map(([title, labels]) => (
              <div key={title} className="stack" role="group" aria-label={title}>
                <h3 className="eyebrow">{title}</h3>
                {Object.entries(labels).map(([name, label]) => (
                  <Gauge key={name} label={label} resource={resources.find((r) => r.name === name)} />
                ))}
              </div>
            ))}
          </div>
        )}
      </Loaded>
    </Section>
  );
}
