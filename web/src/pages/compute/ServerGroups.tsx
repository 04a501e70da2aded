import { useState } from "react";
import { api, compute } from "../../api/client";
import { useList } from "../../api/query";
import { useSession, type Named } from "../../auth/session";
import {
  CheckField,
  FieldGroup,
  FormDialog,
  Loaded,
  Page,
  Table,
  TextField,
  type FormValues,
} from "../../components";
import { byName, DialogButton, Lines, ObjectLink, useDeleteAction } from "../../components/objects";
import { nameOf } from "../../format";
import { useKnownServers } from "./lists";

const groupsUrl = `${compute}/os-server-groups`;

interface ServerGroup extends Named {
  policy: string;
  rules: { max_server_per_host?: number };
  members: string[];
}

const policies: Record<string, { label: string; hint: string }> = {
  "anti-affinity": { label: "Anti-affinity", hint: "The servers must be on different hosts." },
  "soft-anti-affinity": { label: "Soft anti-affinity", hint: "They are on different hosts if possible." },
  affinity: { label: "Affinity", hint: "The servers must be on the same host." },
  "soft-affinity": { label: "Soft affinity", hint: "They are on the same host if possible." },
};

function create(v: FormValues) {
  const most = v.number("most") ?? 1;
  const rules = most > 1 ? { max_server_per_host: most } : undefined;
  return api.post(groupsUrl, { server_group: { name: v.text("name"), policy: v.text("policy"), rules } });
}

function CreateGroupDialog() {
  const [policy, setPolicy] = useState("anti-affinity");
  return (
    <FormDialog title="Create server group" submitLabel="Create" onSubmit={create}>
      <TextField label="Name" name="name" required />
      <FieldGroup label="Policy">
        {Object.entries(policies).map(([value, text]) => (
          <CheckField
            key={value}
            type="radio"
            name="policy"
            value={value}
            checked={policy === value}
            onChange={() => setPolicy(value)}
            {...text}
          />
        ))}
      </FieldGroup>
      {policy === "anti-affinity" && (
        <TextField label="Most servers on one host" name="most" type="number" min={1} defaultValue={1} />
      )}
    </FormDialog>
  );
}

function policyOf({ policy, rules: { max_server_per_host: most } }: ServerGroup): string {
  return `${policies[policy]?.label ?? policy}${most ? `, at most ${most} on a host` : ""}`;
}

export default function ServerGroups() {
  const { canWrite } = useSession();
  const servers = new Map(useKnownServers()?.map((server) => [server.id, server]));
  const deleteAction = useDeleteAction("server group", "server-groups");
  return (
    <Page
      title="Server groups"
      description="A group keeps its servers apart or together. A server joins one when it is created."
      actions={
        <DialogButton variant="primary" dialog={<CreateGroupDialog />}>
          Create server group
        </DialogButton>
      }
    >
      <Loaded query={useList<ServerGroup>(groupsUrl, "server_groups")}>
        {(groups) => (
          <Table
            label="Server groups"
            rows={byName(groups)}
            empty="This project has no server groups. With anti-affinity, one failed host does not take down all replicas of a service."
            actions={(g) => [
              canWrite &&
                deleteAction(`${groupsUrl}/${g.id}`, g, "Its servers keep running, without the policy."),
            ]}
            columns={[
              { title: "Name", cell: nameOf },
              { title: "Policy", cell: policyOf },
              {
                title: "Servers",
                cell: (g) => (
                  <Lines
                    items={g.members.map((id) => (
                      <ObjectLink area="servers" object={servers.get(id) ?? { id }} />
                    ))}
                  />
                ),
              },
            ]}
          />
        )}
      </Loaded>
    </Page>
  );
}
