import { useState, type ReactNode } from "react";
import { Form, TextField, type FormValues } from "../components";
import { loginWithPassword, PasscodeRequired, type Account } from "./login";

export function PasscodeField({ autoFocus }: { autoFocus?: boolean }) {
  return (
    <TextField
      label="Passcode"
      name="passcode"
      autoCapitalize="none"
      autoComplete="one-time-code"
      hint="The six digits from your authenticator app, or a recovery code."
      required
      autoFocus={autoFocus}
    />
  );
}

interface PasswordFormProps {
  who: (values: FormValues) => Account;
  secondary?: ReactNode;
  /** The fields, one of which is named "password". */
  children: ReactNode;
}

/** Logs in with a password. It adds a field for the passcode if the user turns out to need one. */
export function PasswordForm({ who, secondary, children }: PasswordFormProps) {
  const [asked, setAsked] = useState<string>();
  const account = (values: FormValues) => JSON.stringify(who(values));
  const submit = async (values: FormValues) => {
    try {
      await loginWithPassword(who(values), values.raw("password"), values.optional("passcode"));
    } catch (error) {
      if (!(error instanceof PasscodeRequired)) throw error;
      setAsked(account(values));
    }
  };
  return (
    <Form
      submitLabel="Log in"
      onSubmit={submit}
      onChange={(values) => account(values) !== asked && setAsked(undefined)}
      secondary={secondary}
    >
      {children}
      {asked && <PasscodeField autoFocus />}
    </Form>
  );
}
