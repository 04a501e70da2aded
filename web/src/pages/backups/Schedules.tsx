import { useState } from "react";
import { api } from "../../api/client";
import { useList } from "../../api/query";
import { useSession } from "../../auth/session";
import {
  FieldGroup,
  FormDialog,
  Loaded,
  openDialog,
  perform,
  Section,
  SelectField,
  Status,
  Table,
  TextField,
  Time,
  type Actions,
  type FormValues,
} from "../../components";
import { DialogButton, lookUp, useDeleteAction, type ApiObject } from "../../components/objects";
import { nameOf, printable } from "../../format";
import { useServerNames } from "../compute/lists";
import { keepRules, schedulesUrl, type Schedule } from "./backup";
import { ServerField, TargetField } from "./fields";

function sourcesOf(schedule: Schedule, servers?: ApiObject[]): string {
  if (schedule.server) return `server ${nameOf(lookUp(servers, schedule.server))}`;
  if (schedule.tag) return `servers with the tag ${printable(schedule.tag)}`;
  if (schedule.all_projects) return "all projects";
  return schedule.cluster ? "the cluster's state" : "the whole project";
}

function retentionOf({ keep }: Schedule): string {
  const rules = keepRules.filter((rule) => keep[rule] > 0).map((rule) => `${rule} ${keep[rule]}`);
  return rules.join(", ") || "all";
}

export function Schedules() {
  const { canWrite, isAdmin } = useSession();
  const servers = useServerNames().data;
  const deleteAction = useDeleteAction("schedule", "backups");
  const actions = (s: Schedule): Actions => {
    const url = `${schedulesUrl}/${s.id}`;
    if (s.managed && !isAdmin) return [];
    return [
      { label: "Run now", run: () => perform(() => api.post(`${url}/run`), "The schedule is running.") },
      { label: "Edit", run: () => openDialog(<ScheduleDialog schedule={s} />) },
      {
        label: s.enabled ? "Disable" : "Enable",
        run: () => perform(() => api.patch(url, { backup_schedule: { enabled: !s.enabled } })),
      },
      deleteAction(url, s, "Its backups stay until you delete them."),
    ];
  };
  return (
    <Section
      title="Schedules"
      actions={
        <DialogButton variant="primary" dialog={<ScheduleDialog />}>
          Create schedule
        </DialogButton>
      }
    >
      <Loaded query={useList<Schedule>(schedulesUrl, "backup_schedules")}>
        {(schedules) => (
          <Table
            label="Schedules"
            rows={schedules}
            empty="Nothing is backed up on a schedule."
            actions={canWrite ? actions : undefined}
            columns={[
              {
                title: "Name",
                cell: (s) => (
                  <>
                    {nameOf(s)}
                    <div className="muted">{sourcesOf(s, servers)}</div>
                  </>
                ),
              },
              {
                title: "Status",
                cell: (s) => (
                  <>
                    <Status value={!s.enabled ? "disabled" : s.last_fault ? "failed" : "enabled"} />
                    <div className="muted">{printable(s.last_fault)}</div>
                  </>
                ),
              },
              { title: "When", optional: true, cell: (s) => `${s.schedule} (${s.time_zone})` },
              { title: "Keeps", optional: true, cell: retentionOf },
              { title: "Next run", cell: (s) => s.enabled && s.next_run && <Time value={s.next_run} /> },
            ]}
          />
        )}
      </Loaded>
    </Section>
  );
}

const usualKeep: Schedule["keep"] = { last: 0, daily: 7, weekly: 4, monthly: 6 };

function ScheduleDialog({ schedule }: { schedule?: Schedule }) {
  const { isAdmin } = useSession();
  const [of, setOf] = useState("project");
  const save = (v: FormValues) => {
    const fields = {
      name: v.text("name"),
      target_id: v.optional("target"),
      schedule: v.text("schedule"),
      time_zone: v.text("time_zone"),
      keep: Object.fromEntries(keepRules.map((rule) => [rule, v.number(rule) ?? 0])),
    };
    return schedule
      ? api.patch(`${schedulesUrl}/${schedule.id}`, { backup_schedule: fields })
      : api.post(schedulesUrl, {
          backup_schedule: { ...fields, [of]: of === "server" || of === "tag" ? v.text(of) : true },
        });
  };
  return (
    <FormDialog
      title={schedule ? "Edit schedule" : "Create schedule"}
      submitLabel={schedule ? "Save" : "Create"}
      onSubmit={save}
    >
      <TextField label="Name" name="name" required defaultValue={schedule?.name} />
      {!schedule && (
        <SelectField
          label="Of"
          value={of}
          onChange={({ target }) => setOf(target.value)}
          options={[
            { value: "project", label: "The project's servers and detached volumes" },
            { value: "tag", label: "The servers with a tag" },
            { value: "server", label: "One server" },
            ...(isAdmin
              ? [
                  { value: "all_projects", label: "All projects, including future ones" },
                  { value: "cluster", label: "The cluster's state" },
                ]
              : []),
          ]}
        />
      )}
      {of === "server" && <ServerField />}
      {of === "tag" && <TextField label="Tag" name="tag" required />}
      <TextField
        label="When"
        name="schedule"
        required
        defaultValue={schedule?.schedule ?? "02:30"}
        hint="A time such as 02:30 or sun 02:30; hourly, daily or weekly; or five cron fields"
      />
      <TextField
        label="Time zone"
        name="time_zone"
        required
        defaultValue={schedule?.time_zone ?? Intl.DateTimeFormat().resolvedOptions().timeZone}
      />
      <TargetField defaultValue={schedule?.target_id} />
      <FieldGroup label="Backups to keep of each source">
        <div className="field-row">
          {keepRules.map((rule) => (
            <TextField
              key={rule}
              label={`Keep ${rule}`}
              name={rule}
              type="number"
              min={0}
              defaultValue={(schedule?.keep ?? usualKeep)[rule]}
            />
          ))}
        </div>
      </FieldGroup>
    </FormDialog>
  );
}
