import { api, identity, withQuery } from "../../api/client";
import { useMentioned } from "../../api/names";
import { poll, useList } from "../../api/query";
import { useSession } from "../../auth/session";
import {
  Loaded,
  Message,
  openDialog,
  perform,
  Section,
  Status,
  Table,
  Time,
  type Actions,
} from "../../components";
import { DialogButton, Lines, lookUp, useDeleteAction, type ApiObject } from "../../components/objects";
import { count, nameOf, printable } from "../../format";
import { keepRules, schedulesUrlOf, useTargets, type Schedule, type ScheduleKind } from "./backup";
import { periodText } from "./period";
import { ScheduleDialog } from "./ScheduleDialog";

function sourcesOf(schedule: Schedule, servers: ApiObject[], targets?: ApiObject[]): string {
  if (schedule.copy_from) {
    const [from, to] = [schedule.copy_from, schedule.target_id].map((id) => nameOf(lookUp(targets, id)));
    return `copies from ${from} to ${to}`;
  }
  const server = servers.find(({ id }) => id === schedule.server);
  if (schedule.server) return server ? `server ${nameOf(server)}` : "one server";
  if (schedule.tag) return `servers with the tag ${printable(schedule.tag)}`;
  if (schedule.all_projects) return "all projects";
  return schedule.cluster ? "the cluster's state" : "the whole project";
}

function retentionOf({ keep }: Schedule): string {
  const rules = keepRules.filter((rule) => keep[rule] > 0).map((rule) => `${rule} ${keep[rule]}`);
  return rules.join(", ") || "everything";
}

function settingsOf(schedule: Schedule): string[] {
  const {
    protect_seconds: protect,
    test_every_seconds: test,
    expire_orphaned_seconds: expiry,
    exclude,
  } = schedule;
  return [
    protect && `Protected for ${periodText(protect)}`,
    test && `Restore test every ${periodText(test)}`,
    expiry && `Orphaned backups expire after ${periodText(expiry)}`,
    exclude?.length && `${count(exclude.length, "disk")} excluded`,
    schedule.skip_freeze && "No freeze",
  ].filter((text) => typeof text === "string");
}

export function Schedules({ kind }: { kind: ScheduleKind }) {
  const { canWrite, isAdmin } = useSession();
  const path = withQuery(schedulesUrlOf(kind), { all_projects: isAdmin || undefined });
  const query = useList<Schedule>(path, `${kind}_schedules`);
  const servers = useMentioned(query.data?.map(({ server }) => server).join() ?? "");
  const projects = useList<ApiObject>(isAdmin && `${identity}/projects`, "projects", {
    every: poll.slow,
  }).data;
  const targets = useTargets().data;
  const deleteAction = useDeleteAction("schedule", "backups");
  const actions = (s: Schedule): Actions => {
    const url = `${schedulesUrlOf(kind)}/${s.id}`;
    if (s.managed && !isAdmin) return [];
    const remove = deleteAction(url, s, `Its ${kind}s stay until you delete them.`);
    if (s.handovers) return [remove];
    return [
      {
        label: "Run now",
        disabled: s.obstacle,
        run: () => perform(() => api.post(`${url}/run`), "The schedule is running."),
      },
      { label: "Edit", run: () => openDialog(<ScheduleDialog kind={kind} schedule={s} />) },
      {
        label: s.enabled ? "Disable" : "Enable",
        run: () => perform(() => api.patch(url, { [`${kind}_schedule`]: { enabled: !s.enabled } })),
      },
      remove,
    ];
  };
  return (
    <Section
      title="Schedules"
      actions={
        <DialogButton variant="primary" dialog={<ScheduleDialog kind={kind} />}>
          Create schedule
        </DialogButton>
      }
    >
      <Loaded query={query}>
        {(schedules) => (
          <Table
            label="Schedules"
            rows={schedules.map((s) => (s.handovers ? { ...s, name: "Handovers" } : s))}
            empty={
              kind === "backup"
                ? "Nothing is backed up on a schedule."
                : "No snapshots are taken on a schedule."
            }
            actions={canWrite ? actions : undefined}
            columns={[
              {
                title: "Name",
                cell: (s) => (
                  <>
                    {nameOf(s)}
                    <div className="muted">{sourcesOf(s, servers, targets)}</div>
                  </>
                ),
              },
              isAdmin && {
                title: "Project",
                optional: true,
                cell: (s) => (s.project_id ? projects && nameOf(lookUp(projects, s.project_id)) : "All"),
              },
              {
                title: "Status",
                cell: (s) => (
                  <>
                    <Status
                      value={!s.enabled && !s.handovers ? "disabled" : s.last_fault ? "failed" : "enabled"}
                    />
                    <div className="muted">
                      <Message text={printable(s.last_fault)} />
                    </div>
                  </>
                ),
              },
              {
                title: "When",
                optional: true,
                cell: (s) => (s.handovers ? "At each handover" : `${s.schedule} (${s.time_zone || "UTC"})`),
              },
              { title: "Keeps", optional: true, cell: retentionOf },
              kind === "backup" && {
                title: "Settings",
                optional: true,
                cell: (s) => <Lines items={settingsOf(s)} />,
              },
              { title: "Next run", cell: (s) => s.enabled && s.next_run && <Time value={s.next_run} /> },
            ]}
          />
        )}
      </Loaded>
    </Section>
  );
}
