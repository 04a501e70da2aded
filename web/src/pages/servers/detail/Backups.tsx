import { api } from "../../../api/client";
import { FormDialog, Section, TextField, type FormValues } from "../../../components";
import { DialogButton } from "../../../components/objects";
import { nameOf } from "../../../format";
import { schedulesUrl, useHasTarget } from "../../backups/backup";
import { PagedBackups } from "../../backups/BackupList";
import { TargetField } from "../../backups/fields";
import { ProtectionField, protectionOf } from "../../backups/protection";
import { ActionButton } from "../actions";
import type { Server } from "../server";
import { ScheduleNotices } from "./ScheduleNotices";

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
      <ScheduleNotices kind="backup" server={server} />
      <PagedBackups filter={{ server: server.id }} empty="The server has no backups." server={server} />
    </Section>
  );
}
