import { useState } from "react";
import { useWatchedOutage } from "../api/outage";
import { Button, Dialog, Notice, TextField } from "../components";
import { QuorumAdvice } from "../components/QuorumAdvice";
import { DomainChoice } from "./DomainChoice";
import { PasswordForm } from "./PasswordForm";
import { revoke, unrevoked } from "./revocation";
import { logout, type Session } from "./session";
import { SsoButtons } from "./sso";

export function LoginPage() {
  return (
    <main className="login">
      <title>Log in · Kilonova</title>
      <h1 className="brand">
        <img src="/ui/icon.svg" alt="" /> Kilonova
      </h1>
      <FailedRevocation />
      <NoQuorum />
      <div className="panel">
        <PasswordForm
          who={(v) => ({
            name: v.text("user"),
            domain: { name: v.raw("directory") || v.text("domain") || "Default" },
          })}
        >
          <TextField
            label="User name"
            name="user"
            autoComplete="username"
            autoCapitalize="none"
            required
            autoFocus
          />
          <TextField
            label="Password"
            name="password"
            type="password"
            autoComplete="current-password"
            required
          />
          <DomainChoice />
        </PasswordForm>
        <SsoButtons />
      </div>
      <p className="muted">
        The first administrator's password is in <code>clouds.yaml</code>, in the data directory of the first
        node.
      </p>
    </main>
  );
}

function NoQuorum() {
  const outage = useWatchedOutage();
  if (!outage?.noQuorum) return null;
  return (
    <Notice tone="bad">
      <strong>{outage.message}</strong> Nobody can log in here until it does. An administrator who needs only
      a password can enter it to see which hosts are missing.
      <QuorumAdvice />
    </Notice>
  );
}

function FailedRevocation() {
  const token = unrevoked.useValue();
  if (!token) return null;
  return (
    <Notice
      tone="bad"
      action={
        <Button small onClick={() => void revoke(token)}>
          Try again
        </Button>
      }
    >
      You are logged out in this browser, but the cluster did not confirm that your token was revoked. A copy
      of it may work until it expires.
    </Notice>
  );
}

/** A token can expire this much earlier than the browser reckons. */
const expirySlackMs = 5000;

/** Covers the page when the login has expired. Whatever the user has typed stays underneath. */
export function LoginAgain({ session }: { session: Session }) {
  const {
    user: { id, name },
    issued,
  } = session;
  const [revoked] = useState(() => !!issued && Date.now() < issued.at + issued.lifeMs - expirySlackMs);
  const logOut = <Button onClick={logout}>Log out</Button>;
  return (
    <Dialog title="Log in again">
      <p>
        {revoked
          ? "Your login has ended, for example because your password has changed."
          : "Your login has expired."}{" "}
        The page and anything that you have typed are kept.
      </p>
      {session.provider ? (
        <>
          <SsoButtons only={session.provider} />
          <div className="form-buttons">{logOut}</div>
        </>
      ) : (
        <PasswordForm who={() => ({ id })} secondary={logOut}>
          <TextField label="User name" name="user" value={name} autoComplete="username" readOnly />
          <TextField
            label="Password"
            name="password"
            type="password"
            autoComplete="current-password"
            required
            autoFocus
          />
        </PasswordForm>
      )}
    </Dialog>
  );
}
