import { ApiError, send } from "../../api/client";
import { loginWithPassword } from "../../auth/login";
import { useSession } from "../../auth/session";
import {
  Button,
  CopyBlock,
  FormDialog,
  openDialog,
  Page,
  Properties,
  Section,
  TextField,
} from "../../components";
import { nameOf, printable } from "../../format";
import { cloudsYaml } from "./clouds";
import { Credentials } from "./Credentials";
import { routeOf } from "./directory";
import { newPassword, NewPasswordFields } from "./password";

function ChangePasswordDialog() {
  const { user } = useSession();
  return (
    <FormDialog
      title="Change password"
      submitLabel="Change password"
      success="Changed your password."
      onSubmit={async (values) => {
        const password = newPassword(values);
        const body = { user: { original_password: values.raw("current"), password } };
        // The old password authorizes this request, so a 401 does not mean that the login has expired.
        await send("POST", `${routeOf("user", user.id)}/password`, { body }).catch((error: unknown) => {
          throw error instanceof ApiError && error.status === 401
            ? new Error("The current password is wrong.")
            : error;
        });
        // The change has revoked the tokens. If this login fails, the next request asks for another.
        await loginWithPassword(user.name, password, user.domain.name).catch(() => undefined);
      }}
    >
      <p>Your other logins end.</p>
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

export default function Account() {
  const { user, project, roles, provider } = useSession();
  const auth = { username: user.name, user_domain_name: user.domain.name, project_id: project.id };
  return (
    <Page title="Account">
      <div className="columns" style={{ ["--column" as string]: "420px" }}>
        <Section
          boxed
          title="Login"
          actions={
            !provider && (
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
              ["Roles", printable(roles.toSorted().join(", "))],
            ]}
          />
        </Section>
        <Section boxed title="Command line">
          {provider ? (
            <p>Create an application credential to get a clouds.yaml for the command line.</p>
          ) : (
            <>
              <p className="muted">
                Save this as <code>~/.config/openstack/clouds.yaml</code>. Set <code>OS_CLOUD=kilonova</code>,
                and put your password in <code>OS_PASSWORD</code>.
              </p>
              <CopyBlock label="clouds.yaml" text={cloudsYaml("password", auth)} />
            </>
          )}
        </Section>
      </div>
      <Credentials />
    </Page>
  );
}
