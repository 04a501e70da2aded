import { Link } from "react-router";
import { api, withQuery } from "../../../api/client";
import { useList } from "../../../api/query";
import { useSession } from "../../../auth/session";
import { FormDialog, Loaded, Notice, Section, TextField, Time, type FormValues } from "../../../components";
import { DialogButton } from "../../../components/objects";
import { nameOf, printable } from "../../../format";
import { schedulesUrl, useHasTarget, type Schedule } from "../../backups/backup";
import { PagedBackups } from "../../backups/BackupList";
import { TargetField } from "../../backups/fields";
import { ProtectionField, protectionOf } from "../../backups/protection";
import { ActionButton } from "../actions";
import type { Server } from "../server";

interface Props {
  server: Server;
}

function DailyBackupDialog({ server }: Props) {
  const timeZone = Intl.DateTimeFormat().resolvedOptions().timeZone;
  const create = (v: FormValues) =>
    api.post(schedulesUrl, {
      backup_schedule: {
        name: v.text("name"),
        server: server.id,
        target_id: v.optional("target"),
        schedule: v.text("time"),
        time_zone: timeZone,
        keep: { daily: v.number("days") },
        protect_seconds: protectionOf(v),
      },
    });
  return (
    <FormDialog
      title={`Back up ${nameOf(server)} every day`}
      submitLabel="Create schedule"
      disabled={!useHasTarget()}
      onSubmit={create}
    >
      <div className="field-row">
        <TextField label="Time" name="time" type="time" defaultValue="02:30" hint={timeZone} required />
        <TextField
          label="Days to keep"
          name="days"
          type="number"
          min={1}
          max={100}
          defaultValue={7}
          required
        />
      </div>
      <TextField label="Name of the schedule" name="name" defaultValue={`${nameOf(server)}-daily`} required />
      <TargetField />
      <ProtectionField />
    </FormDialog>
  );
}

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

function Schedules({ server }: Props) {
  const { isAdmin } = useSession();
  const path = withQuery(schedulesUrl, { all_projects: isAdmin || undefined });
  return (
    <Loaded query={useList<Schedule>(path, "backup_schedules")}>
      {(all) => {
        const schedules = all.filter((schedule) => covers(schedule, server));
        // Only administrators see a schedule for all projects.
        if (schedules.length === 0)
          return <Notice>No schedule {!isAdmin && "of this project "}backs this server up.</Notice>;
        return schedules.map((s) => (
          <Notice key={s.id} tone={s.last_fault ? "warn" : "good"}>
            The schedule <Link to="/backups/schedules">{nameOf(s)}</Link> backs it up
            {s.next_run && (
              <>
                {" "}
                next <Time value={s.next_run} />
              </>
            )}
            . {s.last_fault && `Its last run failed: ${printable(s.last_fault)}`}
          </Notice>
        ));
      }}
    </Loaded>
  );
}

export function Backups({ server }: Props) {
  const actions = (
    <>
      <DialogButton dialog={<DailyBackupDialog server={server} />}>Schedule backups</DialogButton>
      <ActionButton variant="primary" server={server} label="Back up" />
    </>
  );
  return (
    <Section
      title="Backups"
      description="Encrypted copies of all its disks, outside the cluster."
      actions={actions}
    >
      <Schedules server={server} />
      <PagedBackups filter={{ server: server.id }} empty="The server has no backups." ofOneServer />
    </Section>
  );
}
