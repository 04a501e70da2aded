// Who may switch the power and use the consoles of this server alone.

import { Link } from "react-router";
import { api, cluster } from "../../../api/client";
import { useList } from "../../../api/query";
import type { Schemas } from "../../../api/schemas";
import { Badge, Button, FormDialog, Loaded, openDialog, Section, Table } from "../../../components";
import { nameOf, printable } from "../../../format";
import { EntryField } from "../../identity/Members";
import type { Server } from "../server";

type Operator = Schemas["Operator"];

export function Access({ server }: { server: Server }) {
  const path = `${cluster}/instances/${server.id}/operators`;
  const query = useList<Operator>(path, "operators");
  const add = (kind: "user" | "group") =>
    openDialog(
      <FormDialog
        title={`Add an operator of ${nameOf(server)}`}
        submitLabel="Add"
        success="Added the operator."
        onSubmit={(values) => api.post(path, { operator: { [kind]: values.text(kind) } })}
      >
        <EntryField kind={kind} except={query.data ?? []} />
        {kind === "user" && <p className="muted">A directory's user is listed after a first login.</p>}
      </FormDialog>,
    );
  const remove = (operator: Operator) =>
    openDialog(
      <FormDialog
        title="Remove operator"
        submitLabel="Remove"
        danger
        onSubmit={() => api.delete(`${path}/${encodeURIComponent(operator.id)}`)}
      >
        <p>
          Remove <strong>{nameOf(operator)}</strong>? Their open consoles are closed.
        </p>
      </FormDialog>,
    );
  return (
    <Section
      title="Operators"
      description="They start and stop this server, and use its consoles. They see no other server."
      actions={
        <>
          <Button onClick={() => add("group")}>Add a group</Button>
          <Button onClick={() => add("user")}>Add an operator</Button>
        </>
      }
    >
      <Loaded query={query}>
        {(operators) => (
          <Table
            label="Operators"
            rows={operators}
            empty={
              <p>
                Only administrators and{" "}
                <Link to={`/projects/${server.tenant_id}`}>the project's members</Link> have access.
              </p>
            }
            columns={[
              {
                title: "Name",
                cell: (operator) => (
                  <>
                    {nameOf(operator)} {operator.type === "group" && <Badge>group</Badge>}
                  </>
                ),
              },
              { title: "Domain", cell: (operator) => printable(operator.domain) },
            ]}
            actions={(operator) => [{ label: "Remove", danger: true, run: () => remove(operator) }]}
          />
        )}
      </Loaded>
    </Section>
  );
}
