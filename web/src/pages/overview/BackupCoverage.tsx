import { useState } from "react";
import { Link } from "react-router";
import { cluster, identity, withQuery } from "../../api/client";
import { poll, useGet, useList } from "../../api/query";
import type { Reply, Schemas } from "../../api/schemas";
import { useSession, type Named } from "../../auth/session";
import { Button, Loaded, Section, Table, Time } from "../../components";
import { lookUp, ObjectLink } from "../../components/objects";
import { count, nameOf } from "../../format";
import { useHasTarget } from "../backups/backup";

const shownAtFirst = 5;

function useBackupCoverage(hasTarget: boolean) {
  const { isAdmin } = useSession();
  const path = withQuery(`${cluster}/backup-coverage`, { all_projects: isAdmin || undefined });
  return useGet<Reply<"getBackupCoverage">>(hasTarget && path, { every: poll.slow });
}

/** Lists the servers without a recent backup. It shows nothing if there is none, or no target. */
export function BackupCoverage() {
  const hasTarget = useHasTarget();
  const query = useBackupCoverage(hasTarget);
  if (!hasTarget || query.isPending) return null;
  return (
    <Loaded query={query}>
      {({ backup_coverage: coverage }) => coverage.missing > 0 && <Missing coverage={coverage} />}
    </Loaded>
  );
}

function Missing({ coverage }: { coverage: Schemas["BackupCoverage"] }) {
  const { isAdmin } = useSession();
  const { days, missing, servers, without_backup: rows } = coverage;
  const projects = useList<Named>(isAdmin && `${identity}/projects`, "projects", { every: poll.slow }).data;
  const [all, setAll] = useState(false);
  const actions = (
    <>
      {rows.length > shownAtFirst && (
        <Button small onClick={() => setAll(!all)}>
          {all ? "Show fewer" : `Show ${rows.length < missing ? "the first" : "all"} ${rows.length}`}
        </Button>
      )}
      <Link to="/backups/schedules">Backup schedules</Link>
    </>
  );
  return (
    <Section
      title="No recent backup"
      description={`${missing.toLocaleString("en")} of ${count(servers, "server")} ${missing === 1 ? "has" : "have"} no backup from the last ${count(days, "day")}.`}
      actions={actions}
    >
      <Table
        label="Servers with no recent backup"
        rows={all ? rows : rows.slice(0, shownAtFirst)}
        empty={null}
        columns={[
          { title: "Server", cell: (s) => <Link to={`/servers/${s.id}/backups`}>{nameOf(s)}</Link> },
          isAdmin && {
            title: "Project",
            cell: (s) => <ObjectLink area="projects" object={lookUp(projects, s.project_id)} />,
          },
          {
            title: "Last backup",
            cell: (s) =>
              s.last_backup ? <Time value={s.last_backup} /> : <span className="muted">Never</span>,
          },
        ]}
      />
    </Section>
  );
}
