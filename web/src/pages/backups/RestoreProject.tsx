// Restores a whole project from a target, and follows its servers and volumes.

import { useState } from "react";
import { api, compute, withQuery } from "../../api/client";
import { poll, useList } from "../../api/query";
import type { Reply, Schemas } from "../../api/schemas";
import { useSession } from "../../auth/session";
import {
  Badge,
  CheckField,
  FieldGroup,
  FormDialog,
  InfoDialog,
  Loaded,
  Message,
  Notice,
  openDialog,
  Table,
  TextField,
  Time,
  type FormValues,
} from "../../components";
import { ObjectLink, together, type ApiObject } from "../../components/objects";
import { nameOf, printable } from "../../format";
import { volumesUrl } from "../volumes/volume";
import { targetsUrl } from "./backup";
import { NetworkFields, networksOf } from "./NetworkFields";

type Item = Schemas["RestoredItem"];

/** A server or a volume. */
interface Restored {
  id: string;
  status: string;
  fault?: { message: string };
}

/** With drillOf, it offers only a drill of that project. */
export function RestoreProjectDialog({ target, drillOf }: { target: ApiObject; drillOf?: ApiObject }) {
  const { project } = useSession();
  const [drill, setDrill] = useState(true);
  const restore = async (v: FormValues) => {
    const before = v.optional("before");
    const request: Schemas["NewProjectRestore"] = {
      project: drillOf?.id ?? v.text("project"),
      as: v.optional("as"),
      drill,
      confirm: !drill && v.checked("confirm"),
      ...(drill ? {} : networksOf(v)),
      before: before && new Date(before).toISOString(),
    };
    const { project_restore: result } = await api.post<Reply<"postBackupTargetsByTargetRestoreProject">>(
      `${targetsUrl}/${target.id}/restore-project`,
      { project_restore: request },
    );
    openDialog(<ResultDialog result={result} />);
  };
  return (
    <FormDialog
      title={drillOf ? `Start a drill of ${nameOf(drillOf)}` : `Restore a project from ${nameOf(target)}`}
      submitLabel={drill ? "Start drill" : "Restore"}
      onSubmit={restore}
    >
      <p>This creates the project with its networks, and starts its servers from their newest backups.</p>
      {drillOf ? (
        <p>The drill reaches nothing outside itself, and leaves the standby as it is.</p>
      ) : (
        <>
          <TextField
            label="Saved project"
            name="project"
            required
            placeholder={nameOf(project)}
            hint="The name or ID that it had when it was saved"
          />
          <FieldGroup label="Purpose">
            <CheckField
              type="radio"
              name="purpose"
              label="Drill"
              checked={drill}
              onChange={() => setDrill(true)}
              hint="The project reaches nothing outside itself, so the original can keep running."
            />
            <CheckField
              type="radio"
              name="purpose"
              label="Real restore"
              checked={!drill}
              onChange={() => setDrill(false)}
              hint="The servers get their former addresses, gateways and floating IPs. The originals must be off."
            />
          </FieldGroup>
        </>
      )}
      <TextField
        label="New name"
        name="as"
        hint={`Optional. The default is the former name${drill ? " followed by -drill" : ""}.`}
      />
      {!drill && <NetworkFields />}
      {!drill && <CheckField name="confirm" label="The original servers are off" required />}
      <TextField
        label="Only backups before"
        name="before"
        type="datetime-local"
        hint="Optional. In your local time."
      />
    </FormDialog>
  );
}

/** Returns an item with the present status of its server or volume. */
function updated(item: Item, objects: Restored[]): Item {
  const object = objects.find(({ id }) => id === item.id);
  if (item.status !== "restoring" || !object || /^(build|creating|restoring)/i.test(object.status))
    return item;
  if (!/^error/i.test(object.status)) return { ...item, status: "restored" };
  return {
    ...item,
    status: "error",
    fault: `${object.fault?.message ?? "It could not be restored."} Delete it first.`,
  };
}

const tones = {
  waiting: "warn",
  restoring: "busy",
  restored: "good",
  unchanged: "warn",
  error: "bad",
} as const;

const shownStatus = ({ existed, status }: Item) => (existed && status === "restored" ? "unchanged" : status);

function Items({ items }: { items: Item[] }) {
  const rows = items.map((item, i) => ({ id: String(i), item }));
  const failed = items.filter(({ status }) => status === "error").length;
  return (
    <>
      {failed > 0 && (
        <Notice tone="warn">
          The project is incomplete: {failed} of {items.length} items failed. Remove the causes, and restore
          the project again. That creates only what is missing.
        </Notice>
      )}
      {items.some(({ status }) => status === "waiting") && (
        <Notice tone="warn">
          What is waiting does not begin by itself. Restore the project again when the others are restored.
        </Notice>
      )}
      {items.some(({ existed }) => existed) && (
        <Notice tone="warn">
          What existed already was left as it is. To replace its disks, restore its own backup, or restore the
          project under a new name. A drill must be ended first.
        </Notice>
      )}
      <Table
        label="Servers and volumes"
        rows={rows}
        empty="The project had no servers or volumes."
        columns={[
          {
            title: "Name",
            cell: ({ item }) => (
              <>
                {item.id ? <ObjectLink area={`${item.kind}s`} object={item} /> : printable(item.name)}{" "}
                {item.kind !== "server" && <span className="muted">{item.kind}</span>}
              </>
            ),
          },
          {
            title: "Disks from",
            cell: ({ item }) =>
              item.saved ? <Time value={item.saved} /> : item.existed ? "Its own" : "No backup",
          },
          {
            title: "Status",
            cell: ({ item }) => (
              <>
                <Badge tone={tones[shownStatus(item)]}>{shownStatus(item)}</Badge>
                <div className="muted">
                  <Message text={printable(item.fault)} />
                </div>
              </>
            ),
          },
        ]}
      />
    </>
  );
}

/** Repeating the request would also give the statuses, but it would create what was deleted meanwhile. */
function ResultDialog({ result }: { result: Schemas["ProjectRestore"] }) {
  const project = { id: result.project_id, name: result.project_name };
  const filter = { all_tenants: 1, project_id: project.id };
  const options = { every: poll.fast };
  const query = together(
    useList<Restored>(withQuery(`${compute}/servers/detail`, filter), "servers", options),
    useList<Restored>(withQuery(`${volumesUrl}/detail`, filter), "volumes", options),
  );
  return (
    <InfoDialog title={`Restore of ${nameOf(project)}`} wide>
      <p>
        The restore continues if you close this dialog. Afterwards, give users their roles in{" "}
        <ObjectLink area="projects" object={project} /> and create its backup schedules.
      </p>
      {result.notes.length > 0 && (
        <Notice>
          <strong>What differs from the original</strong>
          <ul>
            {result.notes.map((note, i) => (
              <li key={i}>
                <Message text={printable(note)} />
              </li>
            ))}
          </ul>
        </Notice>
      )}
      <Loaded query={query}>
        {(lists) => <Items items={result.items.map((item) => updated(item, lists.flat()))} />}
      </Loaded>
    </InfoDialog>
  );
}
