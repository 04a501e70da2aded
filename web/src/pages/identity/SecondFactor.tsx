// Turning one's own second factor on and off.

import { lazy, Suspense, useState } from "react";
import { api } from "../../api/client";
import { poll, useGet } from "../../api/query";
import { loginWithPassword } from "../../auth/login";
import { PasscodeField } from "../../auth/PasswordForm";
import { useSession } from "../../auth/session";
import {
  Badge,
  Button,
  CopyBlock,
  FormDialog,
  Loaded,
  Loading,
  openDialog,
  Section,
  TextField,
} from "../../components";
import { hasSecondFactor, routeOf, type User } from "./directory";
import { RecoveryCodes, showRecoveryCodes, type NewCodes } from "./RecoveryCodes";

const QrCode = lazy(() => import("./QrCode"));

/** Returns 160 random bits in base32, the length that RFC 4226 recommends. */
function newSecret(): string {
  const digit = (byte: number) => "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567".charAt(byte % 32);
  return Array.from(crypto.getRandomValues(new Uint8Array(32)), digit).join("");
}

function PasswordField() {
  return (
    <TextField name="password" label="Password" type="password" autoComplete="current-password" required />
  );
}

function TurnOnDialog() {
  const { user } = useSession();
  const [secret] = useState(newSecret);
  // A colon separates the issuer from the account, and a long name would not fit into a QR code.
  const account = `${[...user.name].slice(0, 40).join("")}@${location.hostname}`.replaceAll(":", " ");
  const uri = `otpauth://totp/Kilonova:${encodeURIComponent(account)}?secret=${secret}&issuer=Kilonova`;
  return (
    <FormDialog
      title="Turn on the second factor"
      submitLabel="Turn on"
      success="Turned on the second factor."
      onSubmit={async (values) => {
        const [password, passcode] = [values.raw("password"), values.text("passcode")];
        const totp = { secret, password, passcode, recovery_codes: true };
        const codes = await api.post<NewCodes | undefined>(`${routeOf("user", user.id)}/enable_totp`, {
          totp,
        });
        // The change has revoked the tokens. If this login fails, the next request asks for another.
        await loginWithPassword({ id: user.id }, password, passcode).catch(() => undefined);
        if (codes) showRecoveryCodes(codes);
      }}
    >
      <p>Scan this code with an authenticator app, or type the secret into it.</p>
      <Suspense fallback={<Loading />}>
        <QrCode label="QR code of the secret" text={uri} />
      </Suspense>
      <CopyBlock label="Secret" text={secret} />
      <div className="field-row">
        <PasswordField />
        <PasscodeField />
      </div>
      <p className="muted">
        Your other logins end, and a clouds.yaml with your password stops working. Application credentials
        need no passcode.
      </p>
    </FormDialog>
  );
}

function TurnOffDialog() {
  const { user } = useSession();
  return (
    <FormDialog
      title="Turn off the second factor"
      submitLabel="Turn off"
      danger
      success="Turned off the second factor."
      onSubmit={(values) =>
        api.post(`${routeOf("user", user.id)}/disable_totp`, {
          totp: { password: values.raw("password"), passcode: values.text("passcode") },
        })
      }
    >
      <p>Your password alone will be enough to log in.</p>
      <PasswordField />
      <PasscodeField />
    </FormDialog>
  );
}

function useOwnUser() {
  return useGet<{ user: User }>(routeOf("user", useSession().user.id), { every: poll.slow });
}

export function useHasSecondFactor(): boolean {
  const user = useOwnUser().data?.user;
  return !!user && hasSecondFactor(user);
}

export function SecondFactor() {
  const query = useOwnUser();
  const on = query.data && hasSecondFactor(query.data.user);
  return (
    <Section
      boxed
      title="Second factor"
      actions={
        query.data && (
          <Button small onClick={() => openDialog(on ? <TurnOffDialog /> : <TurnOnDialog />)}>
            {on ? "Turn off" : "Turn on"}
          </Button>
        )
      }
    >
      <Loaded query={query}>
        {() =>
          on ? (
            <>
              <p>
                <Badge tone="good">on</Badge> You log in with your password and a passcode. If you lose your
                phone, use a recovery code, or ask an administrator to reset this.
              </p>
              <RecoveryCodes />
            </>
          ) : (
            <p>
              <Badge>off</Badge> With a passcode from an authenticator app, a stolen password is not enough to
              log in.
            </p>
          )
        }
      </Loaded>
    </Section>
  );
}
