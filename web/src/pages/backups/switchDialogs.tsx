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
  openDialog,
  SelectField,
  type FormValues,
} from "../../components";
import { optionsOf, together, type ApiObject } from "../../components/objects";
import { count, nameOf } from "../../format";
import type { Listed } from "../servers/listed";
import { schedulesUrl, useTargets, type Schedule } from "./backup";
import { handOver, send } from "./handOver";
import { standbysUrl, type Standby } from "./standby";

export interface KeptProject extends ApiObject {
  servers: Listed[];
  /** All of them were stopped for a switch, so none has written anything that the other site lacks. */
  handedOver: boolean;
}

const choose = { value: "", label: "Choose one" };

function CodeDialog({ code }: { code: string }) {
  return (
    <InfoDialog title="Finish the switch at the other site">
      <p>The servers are off here, and their last backups are complete.</p>
      <CopyBlock label="Handover code" text={code} />
      <ol>
        <li>At the other site, activate the standby. Choose “A handover”, and enter this code.</li>
        <li>Once the servers run there, choose “Make it the standby” here.</li>
      </ol>
      <p>To start the servers here instead, choose “Reclaim”. Do not use the code after that.</p>
    </InfoDialog>
  );
}

/** Offers the writable targets. It proposes the one that "standby create --from" has set up for the project. */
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
  const [step, setStep] = useState("");
  const projects = useList<ApiObject>(`${identity}/projects`, "projects", { every: poll.never });
  const begin = async (v: FormValues, isOpen: () => boolean) => {
    const code = await handOver(project, v.text("target"), (text) => {
      if (!isOpen()) throw new Error("The servers stay off. Repeat the handover, or reclaim them.");
      setStep(text);
    });
    openDialog(<CodeDialog code={code} />);
  };
  return (
    <FormDialog title="Hand a project over" submitLabel="Shut down and hand over" danger onSubmit={begin}>
      <p>
        All servers of the project shut down here, stay off, and get a last backup. You then get a code, with
        which the other site starts them without losing a write. Keep this dialog open until then.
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
        label="The other site's standby is ready"
        name="ready"
        required
        hint="This cluster cannot check that. The standby's page there lists what an activation would lack."
      />
      <p role="status">{step}</p>
    </FormDialog>
  );
}

/** Makes the servers that are kept off the standby of those at the other site. */
export function FollowDialog({ project }: { project: KeptProject }) {
  const standbys = useList<Standby>(standbysUrl, "standbys");
  const old = standbys.data?.find(({ project_id }) => project_id === project.id);
  const follow = (v: FormValues) => {
    const standby: Schemas["NewStandby"] = {
      project: project.id,
      target: v.text("target"),
      overwrite: true,
      handed_over: project.handedOver,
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
        The disks of {count(project.servers.length, "server")} here are overwritten with the other site's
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
      {!project.handedOver && (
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

export function ReclaimDialog({ project }: { project: KeptProject }) {
  const ids = project.servers.map(({ id }) => id);
  return (
    <FormDialog
      title={`Reclaim ${nameOf(project)}`}
      submitLabel="Reclaim"
      danger
      success={`Reclaimed ${count(ids.length, "server")}.`}
      onSubmit={() => send("reclaim", project.id, ids)}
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
    </FormDialog>
  );
}
