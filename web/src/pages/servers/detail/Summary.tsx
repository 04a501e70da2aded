import { Link } from "react-router";
import { api, ApiError, compute, identity, image } from "../../../api/client";
import { poll, useGet } from "../../../api/query";
import { useSession, type Named } from "../../../auth/session";
import {
  Anchor,
  Button,
  confirmDelete,
  FormDialog,
  mergeEdit,
  openDialog,
  plainZone,
  Properties,
  Section,
  Table,
  TextAreaField,
  TextField,
  Time,
  type FormValues,
} from "../../../components";
import { DialogButton } from "../../../components/objects";
import { nameOf, printable } from "../../../format";
import { ActionButton } from "../actions";
import { LinkTo } from "../display";
import { explicit, misspelling } from "../metadataKeys";
import { describeSize, serverPath, useHostIsDown, type Server } from "../server";
import { Access } from "./Access";
import { Connect } from "./Connect";
import { missingImage } from "./Drives";
import { Graphs } from "./Graphs";
import { PowerSettings } from "./PowerSettings";
import { ProtectionCard } from "./protection";

interface Props {
  server: Server;
}

export function Summary({ server }: Props) {
  const { isAdmin } = useSession();
  // The usage is kept on the host, and the page already says that it is down.
  const hostIsDown = useHostIsDown(server);
  const actions = ["Resize", "Save as template"].map((label) => (
    <ActionButton key={label} small server={server} label={label} />
  ));
  return (
    <>
      <div className="columns server-summary">
        <div className="stack">
          <Connect server={server} />
          {!hostIsDown && <Graphs server={server} />}
          <Notes server={server} />
          <Tags server={server} />
        </div>
        <div className="stack">
          <ProtectionCard server={server} />
          <Section title="Details" boxed actions={actions}>
            <Details server={server} />
          </Section>
          <PowerSettings server={server} />
          <Metadata server={server} />
        </div>
      </div>
      {isAdmin && (
        <Anchor id="operators">
          <Access server={server} />
        </Anchor>
      )}
    </>
  );
}

function Details({ server }: Props) {
  const { isAdmin } = useSession();
  const once = { every: poll.never };
  const groupId = server.server_groups?.[0];
  const source = useGet<Named>(!!server.image && `${image}/images/${server.image.id}`, once);
  const gone = source.error instanceof ApiError && source.error.status === 404;
  const group = useGet<{ server_group: Named }>(
    !!groupId && `${compute}/os-server-groups/${groupId}`,
    once,
  ).data;
  const owner = useGet<{ project: Named }>(isAdmin && `${identity}/projects/${server.tenant_id}`, once).data;
  return (
    <Properties
      items={[
        [
          "Flavor",
          <>
            {printable(server.flavor.original_name)}{" "}
            <span className="muted">({describeSize(server.flavor)})</span>
          </>,
        ],
        [
          "Boots from",
          <Link to={`/servers/${server.id}/hardware`}>{server.image ? "Its local disk" : "A volume"}</Link>,
        ],
        !!server.image && [
          "Created from",
          <LinkTo
            area="images"
            id={server.image.id}
            among={source.data ? [source.data] : gone ? [] : undefined}
            missing={missingImage}
          />,
        ],
        ["SSH key", printable(server.key_name ?? "")],
        !!groupId && [
          "Server group",
          <Link to="/server-groups">{group ? nameOf(group.server_group) : "…"}</Link>,
        ],
        isAdmin && [
          "Project",
          <LinkTo area="projects" id={server.tenant_id} among={owner && [owner.project]} />,
        ],
        ["Availability zone", printable(plainZone(server["OS-EXT-AZ:availability_zone"]))],
        server.locked && ["Locked", printable(server.locked_reason ?? "Yes")],
        ["Created", <Time value={server.created} />],
        ["ID", <span className="mono">{server.id}</span>],
      ]}
    />
  );
}

/** The notes are the server's description, in which Nova allows no line breaks. */
function Notes({ server }: Props) {
  const save = async (v: FormValues) => {
    const description = v.text("notes").replace(/\s+/g, " ") || null;
    if (v.edited("notes")) await api.put(serverPath(server.id), { server: { description } });
  };
  const dialog = (
    <FormDialog title="Edit notes" submitLabel="Save" onSubmit={save}>
      <TextAreaField
        label="Notes"
        name="notes"
        defaultValue={server.description ?? ""}
        maxLength={255}
        hint="One paragraph of up to 255 characters. Everyone in the project can read it."
      />
    </FormDialog>
  );
  const edit = (
    <DialogButton small dialog={dialog}>
      Edit notes
    </DialogButton>
  );
  return (
    <Section title="Notes" boxed actions={edit}>
      {server.description ? (
        <p className="server-notes">{printable(server.description)}</p>
      ) : (
        <p className="muted">No notes. Say what the server is for, and whom to ask.</p>
      )}
    </Section>
  );
}

function Tags({ server }: Props) {
  const { canWrite } = useSession();
  const save = async (v: FormValues) => {
    if (!v.edited("tags")) return;
    // A tag can begin or end with a space, so one that is already there is kept as it is.
    const typed = v.text("tags").split(",");
    const tags = typed.map((text) => server.tags.find((tag) => tag.trim() === text.trim()) ?? text.trim());
    const path = `${serverPath(server.id)}/tags`;
    const present = (await api.get<{ tags: string[] }>(path)).tags;
    return api.put(path + explicit, { tags: mergeEdit(server.tags, tags.filter(Boolean), present) });
  };
  const edit = () =>
    openDialog(
      <FormDialog title="Edit tags" submitLabel="Save" onSubmit={save}>
        <TextField
          label="Tags"
          name="tags"
          defaultValue={server.tags.join(", ")}
          hint="Separate tags with commas."
        />
      </FormDialog>,
    );
  return (
    <Section
      title="Tags"
      boxed
      actions={
        canWrite && (
          <Button small onClick={edit}>
            Edit tags
          </Button>
        )
      }
    >
      <div className="row">
        {server.tags.map((tag) => (
          <Link key={tag} className="server-tag" to={`/servers?tag=${encodeURIComponent(tag)}`}>
            {printable(tag)}
          </Link>
        ))}
        {server.tags.length === 0 && (
          <p className="muted">No tags. You can filter the list of servers by them.</p>
        )}
      </div>
    </Section>
  );
}

function Metadata({ server }: Props) {
  const { canWrite } = useSession();
  const path = `${serverPath(server.id)}/metadata`;
  const edit = (key?: string) =>
    openDialog(
      <FormDialog
        title={key ? "Edit metadata" : "Add metadata"}
        submitLabel="Save"
        onSubmit={async (v) => {
          const mistake = !key && misspelling(v.text("key"));
          if (mistake) throw new Error(mistake);
          if (!key || v.edited("value"))
            await api.post(path, { metadata: { [key ?? v.text("key")]: v.raw("value") } });
        }}
      >
        <TextField label="Key" name="key" defaultValue={key} readOnly={!!key} required maxLength={255} />
        <TextField label="Value" name="value" defaultValue={key && server.metadata[key]} maxLength={255} />
      </FormDialog>,
    );
  const remove = (key: string) =>
    confirmDelete("metadata key", printable(key), () =>
      api.delete(`${path}/${encodeURIComponent(key)}${explicit}`),
    );
  const rows = Object.entries(server.metadata).map(([key, value]) => ({ id: key, name: key, value }));
  return (
    <Section
      title="Metadata"
      boxed
      actions={
        canWrite && (
          <Button small onClick={() => edit()}>
            Add metadata
          </Button>
        )
      }
    >
      {rows.length === 0 ? (
        <p className="muted">No metadata. The guest can read what you add here.</p>
      ) : (
        <Table
          label="Metadata"
          rows={rows}
          empty={null}
          columns={[
            { title: "Key", cell: (row) => <span className="mono">{printable(row.name)}</span> },
            { title: "Value", cell: (row) => printable(row.value) },
          ]}
          actions={({ id }) => [
            canWrite && { label: "Edit", run: () => edit(id) },
            canWrite && { label: "Delete", danger: true, run: () => remove(id) },
          ]}
        />
      )}
    </Section>
  );
}
