import { Link } from "react-router";
import { withQuery } from "../../../api/client";
import { useList } from "../../../api/query";
import { useSession } from "../../../auth/session";
import { Loaded, Message, Notice, Time } from "../../../components";
import { nameOf, printable } from "../../../format";
import { schedulesUrlOf, type Schedule, type ScheduleKind } from "../../backups/backup";
import type { Server } from "../server";

const kinds = {
  backup: { page: "/backups/schedules", none: "backs this server up", next: "backs it up" },
  snapshot: { page: "/snapshots", none: "takes snapshots of this server", next: "takes a snapshot" },
};

function covers(schedule: Schedule, server: Server): boolean {
  if (!schedule.enabled) return false;
  if (schedule.project_id !== server.tenant_id) return !!schedule.all_projects;
  return (
    !!schedule.all_projects ||
    !!schedule.project ||
    schedule.server === server.id ||
    server.tags.includes(schedule.tag ?? "")
  );
}

/** Says which schedules cover a server, and when they run next. */
export function ScheduleNotices({ kind, server }: { kind: ScheduleKind; server: Server }) {
  const { page, none, next } = kinds[kind];
  const { isAdmin } = useSession();
  const path = withQuery(schedulesUrlOf(kind), { all_projects: isAdmin || undefined });
  return (
    <Loaded query={useList<Schedule>(path, `${kind}_schedules`)}>
      {(all) => {
        const schedules = all.filter((schedule) => covers(schedule, server));
        // Only administrators see a schedule for all projects.
        if (schedules.length === 0)
          return (
            <Notice>
              No schedule {!isAdmin && "of this project "}
              {none}.
            </Notice>
          );
        return schedules.map((s) => (
          <Notice key={s.id} tone={s.last_fault ? "warn" : "good"}>
            The schedule <Link to={page}>{nameOf(s)}</Link> {next}
            {s.next_run && (
              <>
                {" "}
                next <Time value={s.next_run} />
              </>
            )}
            . {s.last_fault && <Message text={`Its last run failed: ${printable(s.last_fault)}`} />}
          </Notice>
        ));
      }}
    </Loaded>
  );
}
