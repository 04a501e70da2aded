// The steps of a switch, a failback and a reclaim at the site that has run a project so far.

import { useState } from "react";
import { api, identity, withQuery } from "../../api/client";
import { poll, useList } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import {
  CheckField,
  CopyBlock,
  FormDialog,
  InfoDialog,
  Loaded,
  Message,
  openDialog,
  SelectField,
  type FormValues,
} from "../../components";
import { optionsOf, together, type ApiObject } from "../../components/objects";
import { count, nameOf, printable } from "../../format";
import { schedulesUrl, useTargets, type Schedule } from "./backup";
import { send, useSites, type Site } from "./site";
import { projectOf, standbysUrl, type Standby } from "./standby";

const choose = { value: "", label: "Choose one" };

const progress: Record<string, string | undefined> = {
  checking: "The target is being tried.",
  stopping: "The servers are shutting down.",
  saving: "The servers are off, and are getting their last backups.",
  complete: "The servers are off here, and their last backups are complete.",
  taken: "The other site has activated the servers.",
  failed: "The handover has failed, so the servers that it has stopped start again.",
  withdrawn: "The handover was withdrawn.",
};

export function CodeDialog({ project }: { project: string }) {
  const handover = useSites(poll.fast).data?.find(({ project_id }) => project_id === project)?.handover;
  const ended = handover?.status === "failed" || handover?.status === "withdrawn";
  return (
    <InfoDialog title="Finish the switch at the other site">
      <p role="status">
        {progress[handover?.status ?? "checking"]} <Message text={printable(handover?.fault ?? "")} />
      </p>
      {handover?.code && !ended && (
        <>
          <CopyBlock label="Handover code" text={handover.code} />
          <p>
            At the other site, activate the standby, and choose “A handover” with this code. It waits for the
            last backups, so you can close this dialog.
          </p>
          <p>To start the servers here instead, choose “Reclaim”, which ends the code.</p>
        </>
      )}
    </InfoDialog>
  );
}

/** Offers the writable targets, and proposes that of the schedule that "standby create --from" has set up. */
function TargetField({ project }: { project: string }) {
  const path = withQuery(schedulesUrl, { all_projects: "true" });
  const schedules = useList<Schedule>(path, "backup_schedules", { every: poll.never });
  return (
    <Loaded query={together(useTargets(), schedules)}>
      {([targets, all]) => (
        <SelectField
          key={project}
          label="Target"
          name="target"
          required
          options={[choose, ...optionsOf(targets.filter((target) => !target.read_only))]}
          defaultValue={all.find(({ name }) => name === `standby-${project}`)?.target_id}
          hint="The one that the other site's standby follows"
        />
      )}
    </Loaded>
  );
}

export function HandOverDialog({ project: given }: { project?: ApiObject }) {
  const [project, setProject] = useState(given?.id ?? "");
  const projects = useList<ApiObject>(`${identity}/projects`, "projects", { every: poll.never });
  const begin = async (v: FormValues) => {
    await send("hand-over", project, { target: v.text("target"), reverse: v.checked("reverse") });
    openDialog(<CodeDialog project={project} />);
  };
  return (
    <FormDialog title="Hand a project over" submitLabel="Shut down and hand over" danger onSubmit={begin}>
      <p>
        All servers of the project shut down here, stay off, and get a last backup. If that fails, they start
        again. You get a code, with which the other site starts them without losing a write.
      </p>
      <Loaded query={projects}>
        {(all) => (
          <SelectField
            label="Project"
            name="project"
            required
            options={given ? optionsOf([given]) : [choose, ...optionsOf(all)]}
            value={project}
            onChange={(event) => setProject(event.target.value)}
          />
        )}
      </Loaded>
      <TargetField project={project} />
      <CheckField
        label="Make the servers here the standby afterwards"
        name="reverse"
        defaultChecked
        hint="This cluster must read the other site's target, and that site needs a schedule for the project."
      />
      <CheckField
        label="The other site's standby is ready"
        name="ready"
        required
        hint="This cluster cannot check that. The standby's page there lists what an activation would lack."
      />
    </FormDialog>
  );
}

/** Makes the servers that are kept off the standby of those at the other site. */
export function FollowDialog({ site }: { site: Site }) {
  const project = projectOf(site);
  const standbys = useList<Standby>(standbysUrl, "standbys");
  const old = standbys.data?.find(({ project_id }) => project_id === project.id);
  const follow = (v: FormValues) => {
    const standby: Schemas["NewStandby"] = {
      project: project.id,
      target: v.text("target"),
      overwrite: true,
      handed_over: !site.forked,
      max_age_seconds: old?.max_age_seconds,
      networks: old?.networks,
      external_network: old?.external_network,
    };
    return api.post(standbysUrl, { standby });
  };
  return (
    <FormDialog
      title={`Make ${nameOf(project)} the standby`}
      submitLabel="Overwrite"
      danger
      disabled={!standbys.data}
      success="The standby is set up. It takes the servers once the other site has backed them up."
      onSubmit={follow}
    >
      <p>
        The disks of {count(site.kept_off.length, "server")} here are overwritten with the other site's
        backups, and follow them from then on. The other site needs a schedule that saves the project.
      </p>
      <Loaded query={together(useTargets(), standbys)}>
        {([targets]) => (
          <SelectField
            label="Target"
            name="target"
            required
            options={optionsOf(targets.filter((target) => target.read_only))}
            defaultValue={old?.target_id}
            hint="The other site backs up to it. Add it under Targets first, with its recovery key."
          />
        )}
      </Loaded>
      {site.forked && (
        <CheckField
          label="Give up what these servers have written here"
          name="confirm"
          required
          hint="What they wrote after the copy that was activated stays only in their backups before-takeover."
        />
      )}
    </FormDialog>
  );
}

export function ReclaimDialog({ site }: { site: Site }) {
  return (
    <FormDialog
      title={`Reclaim ${nameOf(projectOf(site))}`}
      submitLabel="Reclaim"
      danger
      success="The project runs here again."
      onSubmit={(v) => send("reclaim", site.project_id, { force: v.checked("force") })}
    >
      <p>
        The servers that are kept off start from their disks here, unless they were stopped before. They lack
        what they have written at the other site, which keeps that and stops them in turn.
      </p>
      <CheckField
        label="These servers are off at the other site"
        name="confirm"
        required
        hint="This cluster cannot check that. Otherwise they run at both sites until the other one notices."
      />
      {site.state === "handed_over" && (
        <CheckField
          label="Reclaim even if the target cannot be written"
          name="force"
          hint="The other site could then still use the handover's code, and would start older data."
        />
      )}
    </FormDialog>
  );
}
