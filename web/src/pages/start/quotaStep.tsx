// The step that lifts the quotas of the administrator's own project.

import { Link } from "react-router";
import { api, compute, network, volume } from "../../api/client";
import { FormDialog } from "../../components";
import { bytes, count, MiB } from "../../format";
import type { Facts } from "./facts";
import type { Step } from "./Step";

/** The project that a new cluster has. The default quotas are meant for the tenants that come later. */
const firstProject = "admin";

const services = [
  { path: `${compute}/os-quota-sets`, key: "quota_set", names: ["instances", "cores", "ram"] },
  { path: `${volume}/os-quota-sets`, key: "quota_set", names: ["volumes", "snapshots", "gigabytes"] },
  { path: `${network}/quotas`, key: "quota", names: ["port", "floatingip"] },
];

async function lift(project: string) {
  for (const { path, key, names } of services)
    await api.put(`${path}/${project}`, { [key]: Object.fromEntries(names.map((name) => [name, -1])) });
}

export function quotaStep({ isAdmin, projectId, projectName, quota }: Facts): Step | undefined {
  if (!isAdmin || projectName !== firstProject) return undefined;
  const title = "Quota";
  const limit = (name: string) => quota[name]?.limit ?? -1;
  if (services.every(({ names }) => names.every((name) => limit(name) < 0))) {
    const link = <Link to={`/projects/${projectId}`}>quota</Link>;
    return { title, done: true, text: <>This project's {link} lets it use the whole cluster.</> };
  }
  const limits = [
    limit("instances") >= 0 && count(limit("instances"), "server"),
    limit("cores") >= 0 && count(limit("cores"), "vCPU"),
    limit("ram") >= 0 && `${bytes(limit("ram") * MiB)} of memory`,
  ].filter((text) => text !== false);
  const dialog = (
    <FormDialog title="Lift this project's quota" submitLabel="Lift quota" onSubmit={() => lift(projectId)}>
      <p>
        The project then has no limit on servers, vCPUs, memory, volumes, snapshots, ports and floating IPs.
        Other projects keep their quotas.
      </p>
    </FormDialog>
  );
  return {
    title,
    done: false,
    text: `However large the cluster is, this project is limited${limits.length ? ` to ${new Intl.ListFormat("en").format(limits)}` : " in its volumes or addresses"}.`,
    buttons: [["Lift quota", dialog]],
  };
}
