// The codes with which a user logs in after the loss of the second factor's device.

import { api } from "../../api/client";
import { poll, useGet } from "../../api/query";
import { PasscodeField } from "../../auth/PasswordForm";
import { useSession } from "../../auth/session";
import { Button, CopyBlock, FormDialog, openDialog, SecretDialog, TextField } from "../../components";
import { count } from "../../format";
import { routeOf } from "./directory";

export interface NewCodes {
  recovery_codes: string[];
}

function CodesDialog({ text }: { text: string }) {
  const download = (
    <a
      className="button primary"
      href={`data:text/plain,${encodeURIComponent(`${text}\n`)}`}
      download="kilonova-recovery-codes.txt"
    >
      Download
    </a>
  );
  return (
    <SecretDialog title="Your recovery codes" what="the codes" action={download}>
      <p>
        Each code works once in place of a passcode. Keep them apart from your phone. They are not shown
        again.
      </p>
      <CopyBlock label="Recovery codes" text={text} />
    </SecretDialog>
  );
}

export function showRecoveryCodes({ recovery_codes: codes }: NewCodes): void {
  openDialog(<CodesDialog text={codes.join("\n")} />);
}

export function RecoveryCodes() {
  const path = `${routeOf("user", useSession().user.id)}/recovery_codes`;
  const remaining = useGet<{ remaining: number }>(path, { every: poll.slow }).data?.remaining;
  const dialog = (
    <FormDialog
      title="New recovery codes"
      submitLabel="Create codes"
      onSubmit={async (values) => {
        const totp = { password: values.raw("password"), passcode: values.text("passcode") };
        showRecoveryCodes(await api.post<NewCodes>(path, { totp }));
      }}
    >
      <p>Your present codes stop working.</p>
      <TextField name="password" label="Password" type="password" autoComplete="current-password" required />
      <PasscodeField />
    </FormDialog>
  );
  return (
    remaining !== undefined && (
      <div className="row">
        You have {count(remaining, "recovery code")} left.
        <Button small onClick={() => openDialog(dialog)}>
          New recovery codes
        </Button>
      </div>
    )
  );
}
