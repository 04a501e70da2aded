// Exports a statement with the rows and the columns of "kilonova project usage -o csv".

import type { Schemas } from "../../api/schemas";
import { downloadCsv, type Cell } from "../../csv";

type Row = Omit<Schemas["StatementLine"], "type"> & { type: string; project: Schemas["ProjectStatement"] };

/** With a project, the file has nothing of the others, not even the names of their pools. */
export function exportStatement(statement: Schemas["Statement"], only?: Schemas["ProjectStatement"]): void {
  const { month } = statement;
  const projects = only ? [only] : statement.projects;
  const pools = statement.pools.filter((pool) => !only || pool in only.hours.pools);
  const columns: Record<string, (row: Row) => Cell> = {
    month: () => month,
    project_id: (r) => r.project.id,
    project_name: (r) => r.project.name,
    type: (r) => r.type,
    id: (r) => r.id,
    name: (r) => r.name,
    vcpu_hours: (r) => r.hours.vcpus,
    memory_gib_hours: (r) => r.hours.memory_gib,
    disk_gib_hours: (r) => r.hours.disk_gib,
    replica_gib_hours: (r) => r.hours.replica_gib,
    backup_gib_hours: (r) => r.hours.backup_gib,
    floating_ip_hours: (r) => r.hours.floating_ips,
  };
  for (const pool of pools) columns[`disk_gib_hours_${pool}`] = (r) => r.hours.pools[pool] ?? 0;
  const rows = projects.flatMap((project) =>
    [{ ...project, type: "project" }, ...project.lines].map((line): Row => ({ ...line, project })),
  );
  downloadCsv(`usage-${only ? `${only.name}-` : ""}${month}.csv`, columns, rows);
}
