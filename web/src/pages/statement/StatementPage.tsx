import { useState } from "react";
import { Link, useSearchParams } from "react-router";
import { cluster, withQuery } from "../../api/client";
import { typeName } from "../../api/names";
import { poll, useGet } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import { Button, Loaded, Page, Section, SelectField, Table, TextField, type Column } from "../../components";
import { nameOf, parseTime, printable } from "../../format";
import { exportStatement } from "./csv";

type Statement = Schemas["Statement"];
type Hours = Schemas["UsageHours"];

/** The cluster keeps 400 days. */
const monthsKept = 14;
const mostLines = 200;

const amount = new Intl.NumberFormat("en", { maximumFractionDigits: 2 });
const monthName = new Intl.DateTimeFormat("en", { month: "long", year: "numeric", timeZone: "UTC" });
const moment = new Intl.DateTimeFormat("en", { dateStyle: "medium", timeStyle: "short", timeZone: "UTC" });

function recentMonths() {
  const now = new Date();
  return Array.from({ length: monthsKept }, (_, back) => {
    const first = new Date(Date.UTC(now.getUTCFullYear(), now.getUTCMonth() - back));
    return { value: first.toISOString().slice(0, "2027-01".length), label: monthName.format(first) };
  });
}

function hourColumns<T extends { hours: Hours }>(pools: string[]): Column<T>[] {
  const column = (title: string, of: (hours: Hours) => number): Column<T> => ({
    title,
    numeric: true,
    cell: (row) => amount.format(of(row.hours)),
    sort: (row) => of(row.hours),
  });
  return [
    column("vCPUs", (h) => h.vcpus),
    column("Memory", (h) => h.memory_gib),
    ...pools.map((pool) => column(`Disks in ${printable(pool)}`, (h) => h.pools[pool] ?? 0)),
    column("Replicas", (h) => h.replica_gib),
    column("Backups", (h) => h.backup_gib),
    column("Floating IPs", (h) => h.floating_ips),
  ];
}

export default function StatementPage() {
  const [params, setParams] = useSearchParams();
  const month = params.get("month") ?? undefined;
  const query = useGet<{ statement: Statement }>(withQuery(`${cluster}/statement`, { month }), {
    every: poll.never,
  });
  const statement = query.data?.statement;
  const chosen = statement?.projects.find(({ id }) => id === params.get("project"));
  const months = recentMonths();
  if (month && !months.some(({ value }) => value === month))
    months.push({ value: month, label: printable(month) });
  return (
    <Page
      title="Statement"
      description="What was used in a month, multiplied by its hours. Memory, disks, replicas and backups are in GiB hours."
      actions={
        statement && (
          <Button onClick={() => exportStatement(statement, chosen)}>
            Export CSV{chosen && ` of ${nameOf(chosen)}`}
          </Button>
        )
      }
    >
      <div className="row">
        <SelectField
          label="Month"
          value={month ?? statement?.month ?? months[0]?.value}
          options={months}
          onChange={({ target }) => setParams({ month: target.value })}
        />
      </div>
      <Loaded query={query}>
        {({ statement: shown }) => <Projects statement={shown} chosen={params.get("project")} />}
      </Loaded>
    </Page>
  );
}

function Projects({ statement, chosen }: { statement: Statement; chosen: string | null }) {
  const { month, from, to, final, pools, projects } = statement;
  const project = projects.length === 1 ? projects[0] : projects.find(({ id }) => id === chosen);
  const period = `From ${moment.format(parseTime(from))} to ${moment.format(parseTime(to))} UTC.`;
  return (
    <>
      <Section
        title="Projects"
        actions={
          chosen && projects.length > 1 && <Link to={withQuery("/statement", { month })}>All projects</Link>
        }
        description={`${period} ${final ? "These figures are final." : "The month has not ended."}`}
      >
        <Table
          label="Projects"
          rows={projects}
          empty="Nothing was used in this month."
          columns={[
            {
              title: "Project",
              cell: (p) => <Link to={withQuery("/statement", { month, project: p.id })}>{nameOf(p)}</Link>,
            },
            ...hourColumns(pools),
          ]}
        />
      </Section>
      {project && <Lines key={project.id} project={project} pools={pools} />}
    </>
  );
}

function Lines({ project, pools }: { project: Schemas["ProjectStatement"]; pools: string[] }) {
  const [text, setText] = useState("");
  const found = project.lines.filter(({ name }) => name.toLowerCase().includes(text.trim().toLowerCase()));
  return (
    <Section
      title={`Servers of ${nameOf(project)}`}
      description="A volume or a floating IP has its own line while no server has it."
    >
      {project.lines.length > mostLines && (
        <TextField
          label="Name"
          type="search"
          value={text}
          onChange={({ target }) => setText(target.value)}
          hint={`The table has the first ${mostLines} lines that match. The export has all.`}
        />
      )}
      <Table
        label="Servers"
        rows={found.slice(0, mostLines)}
        empty="No name matches."
        columns={[
          { title: "Name", cell: (line) => (line.type === "others" ? "Further deleted ones" : nameOf(line)) },
          { title: "Type", optional: true, cell: (line) => typeName(line.type) },
          ...hourColumns(pools),
        ]}
      />
    </Section>
  );
}
