import { api, ApiError, cluster, download, send } from "../../api/client";
import { poll, useGet } from "../../api/query";
import type { Reply } from "../../api/schemas";
import { loginWithPassword } from "../../auth/login";
import { useSession } from "../../auth/session";
import {
  Button,
  CopyBlock,
  FormDialog,
  openDialog,
  Page,
  perform,
  Properties,
  Section,
  TextField,
} from "../../components";
import { nameOf, printable, shellWord } from "../../format";
import { cloudsYaml } from "./clouds";
import { Credentials } from "./Credentials";
import { routeOf, type User } from "./directory";
import { newPassword, NewPasswordFields } from "./password";
import { SecondFactor, useHasSecondFactor } from "./SecondFactor";

function ChangePasswordDialog() {
  const { user, token } = useSession();
  const secondFactor = useHasSecondFactor();
  return (
    <FormDialog
      title="Change password"
      submitLabel="Change password"
      success="Changed your password."
      onSubmit={async (values) => {
        const password = newPassword(values);
        const body = { user: { original_password: values.raw("current"), password } };
        // The old password authorizes this request, so a 401 does not mean that the login has expired.
        // A user who has a second factor also needs the token.
        const headers = { "X-Auth-Token": token };
        await send("POST", `${routeOf("user", user.id)}/password`, { body, headers }).catch(
          (error: unknown) => {
            throw error instanceof ApiError && error.status === 401
              ? new Error("The current password is wrong.")
              : error;
          },
        );
        // The change has revoked the tokens. If this login fails, the next request asks for another.
        await loginWithPassword({ id: user.id }, password).catch(() => undefined);
      }}
    >
      <p>
        {secondFactor
          ? "All your logins end, this one too. You then log in again with a passcode."
          : "Your other logins end."}
      </p>
      <TextField
        name="current"
        label="Current password"
        type="password"
        autoComplete="current-password"
        required
      />
      <NewPasswordFields />
    </FormDialog>
  );
}

async function downloadCa() {
  const { ca } = await api.get<Reply<"getCa">>(`${cluster}/ca`);
  const href = `data:application/x-pem-file,${encodeURIComponent(ca)}`;
  Object.assign(document.createElement("a"), { href, download: "ca.pem" }).click();
}

export default function Account() {
  const { user, project, roles, provider, onlyServers } = useSession();
  const federated = useGet<{ user: User }>(routeOf("user", user.id), { every: poll.slow }).data?.user
    .federated;
  const auth = { username: user.name, user_domain_name: user.domain.name, project_id: project.id };
  const login = [
    "./kilonova",
    "login",
    location.origin,
    `--user=${user.name}`,
    `--domain=${user.domain.name}`,
    `--project=${project.id}`,
  ]
    .map(shellWord)
    .join(" ");
  return (
    <Page title="Account">
      <div className="columns" style={{ ["--column" as string]: "420px" }}>
        <div className="stack">
          <Section
            boxed
            title="Login"
            actions={
              !provider &&
              !federated && (
                <Button small onClick={() => openDialog(<ChangePasswordDialog />)}>
                  Change password
                </Button>
              )
            }
          >
            <Properties
              items={[
                ["User", nameOf(user)],
                ["User ID", <code>{user.id}</code>],
                ["Domain", nameOf(user.domain)],
                !!provider && ["Single sign-on", printable(provider)],
                ["Project", nameOf(project)],
                ["Project ID", <code>{project.id}</code>],
                [
                  "Roles",
                  onlyServers ? "Operator of single servers" : printable(roles.toSorted().join(", ")),
                ],
              ]}
            />
          </Section>
          {!provider && <SecondFactor />}
        </div>
        <Section
          boxed
          title="Command line"
          actions={
            <>
              <Button small onClick={() => perform(() => download(`${cluster}/program`))}>
                Download kilonova
              </Button>
              <Button small onClick={() => perform(downloadCa)}>
                Download the CA
              </Button>
            </>
          }
        >
          {provider ? (
            <p>Create an application credential to get a clouds.yaml for the command line.</p>
          ) : (
            <>
              <p className="muted">
                The program <code>kilonova</code> is one file, for Linux on the hosts' architecture. Download
                it, and log in:
              </p>
              <CopyBlock label="Commands to log in" text={`chmod +x kilonova\n${login}`} />
              <p className="muted">
                For <code>openstack</code> and Terraform, save this as{" "}
                <code>~/.config/openstack/clouds.yaml</code>. Set <code>OS_CLOUD=kilonova</code>, and put your
                password in <code>OS_PASSWORD</code>. With a second factor, create an application credential
                instead.
              </p>
              <CopyBlock label="clouds.yaml" text={cloudsYaml("password", auth)} />
            </>
          )}
          <p className="muted">
            Unless the API has a certificate from another CA, download <code>ca.pem</code> and name it in{" "}
            <code>cacert</code>.
          </p>
        </Section>
      </div>
      {!onlyServers && <Credentials />}
    </Page>
  );
}
