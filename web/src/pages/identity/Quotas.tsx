// A project's quotas in the compute, volume and network services.

import { api, compute, network, volume } from "../../api/client";
import { useGet } from "../../api/query";
import { useSession } from "../../auth/session";
import { Button, FormDialog, Loaded, Meter, openDialog, Section, TextField } from "../../components";
import { bytes, GiB, MiB } from "../../format";

/** Neutron calls the usage "used", and the other services "in_use". */
type QuotaSet = Record<string, { limit: number; in_use?: number; used?: number } | undefined>;

interface Service {
  title: string;
  /** The path that takes changes, and what is appended to it to read the usage too. */
  path: string;
  detail: string;
  key: string;
  quotas: { name: string; label: string; unit?: "MiB" | "GiB" }[];
}

const services: Service[] = [
  {
    title: "Compute",
    path: `${compute}/os-quota-sets`,
    detail: "/detail",
    key: "quota_set",
    quotas: [
      { name: "instances", label: "Servers" },
      { name: "cores", label: "vCPUs" },
      { name: "ram", label: "Memory", unit: "MiB" },
      { name: "server_groups", label: "Server groups" },
    ],
  },
  {
    title: "Volume",
    path: `${volume}/os-quota-sets`,
    detail: "?usage=true",
    key: "quota_set",
    quotas: [
      { name: "volumes", label: "Volumes" },
      { name: "snapshots", label: "Snapshots" },
      { name: "gigabytes", label: "Storage", unit: "GiB" },
    ],
  },
  {
    title: "Network",
    path: `${network}/quotas`,
    detail: "/details",
    key: "quota",
    quotas: [
      { name: "network", label: "Networks" },
      { name: "subnet", label: "Subnets" },
      { name: "port", label: "NICs (ports)" },
      { name: "router", label: "Routers" },
      { name: "floatingip", label: "Floating IPs" },
      { name: "security_group", label: "Security groups" },
      { name: "security_group_rule", label: "Security group rules" },
    ],
  },
];

const units = { MiB, GiB };

const devicePrefix = "devices_";

/** Adds the quotas that exist only in some clusters: one for each alias of offered devices. */
function quotasOf(service: Service, set: QuotaSet = {}): Service["quotas"] {
  const devices = Object.keys(set).filter((name) => name.startsWith(devicePrefix));
  return [
    ...service.quotas,
    ...devices.map((name) => ({ name, label: `Devices (${name.slice(devicePrefix.length)})` })),
  ];
}

function QuotaDialog({ service, path, set }: { service: Service; path: string; set: QuotaSet }) {
  return (
    <FormDialog
      title={`${service.title} quotas`}
      submitLabel="Save"
      success="Saved the quotas."
      onSubmit={async (values) => {
        // A limit that is not sent keeps following the cluster's default.
        const changed = quotasOf(service, set)
          .map(({ name }) => [name, values.number(name) ?? -1] as const)
          .filter(([name, limit]) => limit !== set[name]?.limit);
        if (changed.length > 0) await api.put(path, { [service.key]: Object.fromEntries(changed) });
      }}
    >
      <p className="muted">An empty field means no limit.</p>
      <div className="columns" style={{ ["--column" as string]: "150px" }}>
        {quotasOf(service, set).map(({ name, label, unit }) => (
          <TextField
            key={name}
            name={name}
            label={unit ? `${label} (${unit})` : label}
            type="number"
            min={0}
            placeholder="No limit"
            defaultValue={(set[name]?.limit ?? -1) < 0 ? "" : set[name]?.limit}
          />
        ))}
      </div>
    </FormDialog>
  );
}

function ServiceQuotas({ service, projectId }: { service: Service; projectId: string }) {
  const { isAdmin } = useSession();
  const path = `${service.path}/${encodeURIComponent(projectId)}`;
  const query = useGet<Record<string, QuotaSet>>(path + service.detail);
  const set = query.data?.[service.key];
  const edit = isAdmin && set && (
    <Button
      small
      aria-label={`Edit ${service.title.toLowerCase()} quotas`}
      onClick={() => openDialog(<QuotaDialog service={service} path={path} set={set} />)}
    >
      Edit
    </Button>
  );
  return (
    <Section boxed title={`${service.title} quotas`} actions={edit}>
      <Loaded query={query}>
        {() =>
          quotasOf(service, set).map(({ name, label, unit }) => {
            const quota = set?.[name];
            const format = unit && ((n: number) => bytes(n * units[unit]));
            return (
              quota && (
                <Meter
                  key={name}
                  label={label}
                  used={quota.in_use ?? quota.used ?? 0}
                  limit={quota.limit}
                  format={format}
                />
              )
            );
          })
        }
      </Loaded>
    </Section>
  );
}

export function Quotas({ projectId }: { projectId: string }) {
  return (
    <div className="columns" style={{ ["--column" as string]: "290px" }}>
      {services.map((service) => (
        <ServiceQuotas key={service.title} service={service} projectId={projectId} />
      ))}
    </div>
  );
}
