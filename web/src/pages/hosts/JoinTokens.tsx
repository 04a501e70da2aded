// Adding hosts, which takes a join token and a command on the new host.

import { api, cluster } from "../../api/client";
import { useList } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import {
  CheckField,
  CopyBlock,
  FormDialog,
  InfoDialog,
  Loaded,
  openDialog,
  perform,
  Section,
  SelectField,
  Table,
  TextField,
  Time,
} from "../../components";
import { count, parseTime, printable, shellWord } from "../../format";
import type { Host } from "./nodes";

type JoinToken = Schemas["Token"];

const tokens = `${cluster}/tokens`;

const lifetimes = [
  { value: "1h", label: "1 hour" },
  { value: "24h", label: "1 day" },
  { value: "168h", label: "1 week" },
  { value: "720h", label: "30 days" },
];

function joinCommand(through: Host, token: string, address: string, witness: boolean): string {
  const bridges = Object.entries(through.bridges ?? {}).flatMap(([name, bridge]) => [
    "--bridge",
    `${name}=${bridge}${through.open_networks?.includes(name) ? ",open" : ""}`,
  ]);
  const flags = ["--token", token, "--bind", address, ...(witness ? ["--witness"] : bridges), "--enrol-only"];
  return `kilonova node join ${[through.address, ...flags].map(shellWord).join(" ")}\nsystemctl start kilonova`;
}

/** Opens AddHostDialog on a page that has not read the hosts. */
export async function addHost() {
  const { nodes } = await api.get<{ nodes: Host[] }>(`${cluster}/nodes`);
  openDialog(<AddHostDialog hosts={nodes} />);
}

/** Creates a token. The join command goes through one of the given hosts, and copies its bridges. */
export function AddHostDialog({ hosts }: { hosts: Host[] }) {
  const up = hosts.filter((host) => host.state === "up");
  const through = up.find((host) => host.role === "hypervisor") ?? up[0];
  return (
    <FormDialog
      title="Add a host"
      submitLabel="Create join token"
      onSubmit={async (values) => {
        if (!through) throw new Error("No host is up for the new one to join through.");
        const body = { uses: values.number("uses"), ttl: values.text("ttl"), zone: values.text("zone") };
        const made = await api.post<JoinToken & Required<Pick<JoinToken, "token">>>(tokens, body);
        const address = values.optional("address");
        const witness = values.checked("witness");
        openDialog(
          <InfoDialog title="Run this on the new host" wide>
            <p>
              Install Kilonova there, and run these commands as root.
              {!address && " Replace ADDRESS with the new host's IP address."}
              {!witness && through.bridges && " Change the bridges if that host has other names for them."}
            </p>
            <CopyBlock
              label="Join command"
              text={joinCommand(through, made.token, address ?? "ADDRESS", witness)}
            />
            <p className="muted">
              The token is shown only once. It admits {count(made.uses, "host")} until{" "}
              {parseTime(made.expires).toLocaleString()}.
            </p>
          </InfoDialog>,
        );
      }}
    >
      <TextField
        name="address"
        label="IP address"
        hint="Optional. The new host's address, for the join command."
      />
      <TextField name="zone" label="Availability zone" hint="Optional." />
      <div className="columns" style={{ ["--column" as string]: "150px" }}>
        <TextField
          name="uses"
          label="Number of hosts"
          type="number"
          min={1}
          max={1000}
          defaultValue={1}
          required
        />
        <SelectField name="ttl" label="Valid for" options={lifetimes} />
      </div>
      <CheckField
        name="witness"
        label="Witness"
        hint="A witness counts towards the quorum, but runs no servers."
      />
    </FormDialog>
  );
}

export function JoinTokens() {
  const query = useList<JoinToken>(tokens, "tokens");
  const revoke = (token: JoinToken) =>
    perform(() => api.delete(`${tokens}/${encodeURIComponent(token.id)}`), "Revoked the join token.");
  return (
    <Section
      title="Join tokens"
      description="Whoever has a token with uses left can add a host to the cluster."
    >
      <Loaded query={query}>
        {(rows) => (
          <Table
            label="Join tokens"
            rows={rows}
            empty="There are no join tokens."
            columns={[
              { title: "ID", cell: (token) => <code className="clip">{token.id}</code> },
              { title: "Uses left", cell: (token) => token.uses },
              { title: "Zone", optional: true, cell: (token) => printable(token.zone ?? "–") },
              { title: "Created", optional: true, cell: (token) => <Time value={token.created} /> },
              { title: "Expires", cell: (token) => <Time value={token.expires} /> },
            ]}
            actions={(token) => [{ label: "Revoke", danger: true, run: () => revoke(token) }]}
          />
        )}
      </Loaded>
    </Section>
  );
}
