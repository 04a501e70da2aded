import { Link } from "react-router";
import { api, compute, identity, image } from "../../../api/client";
import { poll, useGet } from "../../../api/query";
import { useSession, type Named } from "../../../auth/session";
import {
  Badge,
  Button,
  confirmDelete,
  FormDialog,
  openDialog,
  Properties,
  Section,
  Table,
  TextField,
  Time,
  type FormValues,
} from "../../../components";
import { nameOf, printable } from "../../../format";
import { HostLink, LinkTo } from "../display";
import { describeSize, serverPath, type Server } from "../server";
import { DiskReplica, HighAvailability } from "./protection";

interface Props {
  server: Server;
}

export function Summary({ server }: Props) {
  return (
    <div className="columns server-summary">
      <Section title="Details" boxed>
        <Details server={server} />
      </Section>
      <div className="stack">
        <Addresses server={server} />
        <Tags server={server} />
        <Metadata server={server} />
      </div>
    </div>
  );
}

function Details({ server }: Props) {
  const { isAdmin } = useSession();
  const once = { every: poll.never };
  const groupId = server.server_groups?.[0];
  const source = useGet<Named>(!!server.image && `${image}/images/${server.image.id}`, once).data;
  const group = useGet<{ server_group: Named }>(
    !!groupId && `${compute}/os-server-groups/${groupId}`,
    once,
  ).data;
  const owner = useGet<{ project: Named }>(isAdmin && `${identity}/projects/${server.tenant_id}`, once).data;
  return (
    <Properties
      items={[
        ["ID", <span className="mono">{server.id}</span>],
        [
          "Flavor",
          <>
            {printable(server.flavor.original_name)}{" "}
            <span className="muted">({describeSize(server.flavor)})</span>
          </>,
        ],
        [
          "Boots from",
          server.image ? (
            <LinkTo area="images" id={server.image.id} among={source && [source]} />
          ) : (
            <Link to={`/servers/${server.id}/volumes`}>A volume</Link>
          ),
        ],
        ["SSH key", printable(server.key_name ?? "")],
        ["High availability", <HighAvailability server={server} />],
        ["Disk replica", <DiskReplica server={server} />],
        !!groupId && [
          "Server group",
          <Link to="/server-groups">{nameOf(group?.server_group ?? { id: groupId })}</Link>,
        ],
        isAdmin && [
          "Project",
          <LinkTo area="projects" id={server.tenant_id} among={owner && [owner.project]} />,
        ],
        isAdmin && ["Host", <HostLink name={server["OS-EXT-SRV-ATTR:host"]} />],
        ["Availability zone", printable(server["OS-EXT-AZ:availability_zone"])],
        server.locked && ["Locked", printable(server.locked_reason ?? "Yes")],
        ["Created", <Time value={server.created} />],
      ]}
    />
  );
}

function Addresses({ server }: Props) {
  const networks = Object.entries(server.addresses);
  return (
    <Section title="Addresses" boxed>
      {networks.length === 0 ? (
        <p className="muted">The server has no address.</p>
      ) : (
        <Properties
          items={networks.map(([name, addresses]) => [
            printable(name),
            addresses.map((address) => (
              <div key={address.addr}>
                <span className="mono">{address.addr}</span>{" "}
                {address["OS-EXT-IPS:type"] === "floating" && <Badge>floating</Badge>}
              </div>
            )),
          ])}
        />
      )}
    </Section>
  );
}

function Tags({ server }: Props) {
  const { canWrite } = useSession();
  const save = (v: FormValues) => {
    // A tag can begin or end with a space, so one that is already there is kept as it is.
    const typed = v.text("tags").split(",");
    const tags = typed.map((text) => server.tags.find((tag) => tag.trim() === text.trim()) ?? text.trim());
    return api.put(`${serverPath(server.id)}/tags`, { tags: [...new Set(tags.filter(Boolean))] });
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
          if (!key || v.edited("value"))
            await api.post(path, { metadata: { [key ?? v.text("key")]: v.raw("value") } });
        }}
      >
        <TextField label="Key" name="key" defaultValue={key} readOnly={!!key} required maxLength={255} />
        <TextField label="Value" name="value" defaultValue={key && server.metadata[key]} maxLength={255} />
      </FormDialog>,
    );
  const remove = (key: string) =>
    confirmDelete("metadata key", printable(key), () => api.delete(`${path}/${encodeURIComponent(key)}`));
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
