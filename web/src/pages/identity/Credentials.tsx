// The user's application credentials.

import { api, identity } from "../../api/client";
import { poll, useList } from "../../api/query";
import { useSession, type Named } from "../../auth/session";
import {
  Button,
  CheckField,
  confirmDelete,
  CopyBlock,
  FormDialog,
  Loaded,
  openDialog,
  SecretDialog,
  Section,
  SelectField,
  Table,
  TextField,
  Time,
} from "../../components";
import { nameOf, parseTime } from "../../format";
import { cloudsYaml } from "./clouds";
import { byName, nameTaken, routeOf } from "./directory";

interface Credential extends Named {
  project_id: string;
  expires_at: string | null;
  roles: Named[];
}

const lifetimes = [
  { value: "30", label: "In 30 days" },
  { value: "90", label: "In 90 days" },
  { value: "365", label: "In a year" },
  { value: "", label: "Never" },
];

function CreateDialog({ path }: { path: string }) {
  const { project, canWrite } = useSession();
  return (
    <FormDialog
      title="Create an application credential"
      submitLabel="Create"
      onSubmit={async (values) => {
        const days = values.number("days");
        const { application_credential: made } = await api
          .post<{
            application_credential: Credential & { secret: string };
          }>(path, {
            application_credential: {
              name: values.text("name"),
              expires_at: days && new Date(Date.now() + days * 86_400_000).toISOString(),
              roles: values.checked("readOnly") ? [{ name: "reader" }] : undefined,
            },
          })
          .catch(nameTaken("credential"));
        const auth = { application_credential_id: made.id, application_credential_secret: made.secret };
        openDialog(
          <SecretDialog title="Save the credential" what="the credential" wide>
            <p>
              Save this as <code>~/.config/openstack/clouds.yaml</code>. The secret is shown only once.
            </p>
            <CopyBlock
              label="clouds.yaml with the credential"
              text={cloudsYaml("v3applicationcredential", auth)}
            />
          </SecretDialog>,
        );
      }}
    >
      <p>
        It has your roles in the project <strong>{nameOf(project)}</strong>.
      </p>
      <TextField name="name" label="Name" required />
      <SelectField name="days" label="Expires" defaultValue="90" options={lifetimes} />
      {canWrite && <CheckField name="readOnly" label="Read only" hint="It gets only the reader role." />}
    </FormDialog>
  );
}

function Expiry({ time }: { time: string | null }) {
  if (!time) return "Never";
  return parseTime(time) < new Date() ? "Expired" : <Time value={time} />;
}

export function Credentials() {
  const path = `${routeOf("user", useSession().user.id)}/application_credentials`;
  const query = useList<Credential>(path, "application_credentials");
  const projects = useList<Named>(`${identity}/auth/projects`, "projects", { every: poll.slow }).data;
  const remove = (c: Credential) =>
    confirmDelete(
      "application credential",
      nameOf(c),
      () => api.delete(`${path}/${c.id}`),
      "Programs that use it stop working.",
    );
  return (
    <Section
      title="Application credentials"
      description="They let a program work in one project without your password."
      actions={
        <Button variant="primary" onClick={() => openDialog(<CreateDialog path={path} />)}>
          Create a credential
        </Button>
      }
    >
      <Loaded query={query}>
        {(credentials) => (
          <Table
            label="Application credentials"
            rows={byName(credentials)}
            empty="You have no application credentials."
            actions={(c) => [{ label: "Delete", danger: true, run: () => remove(c) }]}
            columns={[
              { title: "Name", cell: nameOf },
              {
                title: "Project",
                cell: ({ project_id: id }) => nameOf(projects?.find((p) => p.id === id) ?? { id }),
              },
              { title: "Roles", optional: true, cell: (c) => byName(c.roles).map(nameOf).join(", ") },
              { title: "Expires", cell: (c) => <Expiry time={c.expires_at} /> },
            ]}
          />
        )}
      </Loaded>
    </Section>
  );
}
