import { useState } from "react";
import { Notice, TextField, type FormValues } from "../../components";

const commonWords =
  /passw(or)?[dt]|kilonova|openstack|admin|letmein|changeme|welcome|qwert[yz]|123456|abcdef/gi;

/** Says why a password is easy to guess. The API accepts it anyway, as Keystone does by default. */
function weakness(password: string): string | undefined {
  const length = (text: string) => [...text].length;
  if (length(password) < 12) return "it has fewer than 12 characters";
  if (new Set(password).size < 5) return "it repeats a few characters";
  if (length(password.replace(commonWords, "")) < 8) return "most of it is a common word or sequence";
  return undefined;
}

export function NewPasswordFields() {
  const [weak, setWeak] = useState<string>();
  return (
    <>
      <TextField
        name="password"
        label="New password"
        type="password"
        autoComplete="new-password"
        required
        onChange={({ target }) => setWeak(target.value ? weakness(target.value) : undefined)}
      />
      <TextField
        name="repeated"
        label="Repeat the password"
        type="password"
        autoComplete="new-password"
        required
      />
      {weak && (
        <div role="status">
          <Notice tone="warn">
            This password is easy to guess: {weak}. Several unrelated words make a good one.
          </Notice>
        </div>
      )}
    </>
  );
}

/** Returns the password of NewPasswordFields, and throws if it was mistyped. */
export function newPassword(values: FormValues): string {
  if (values.raw("password") !== values.raw("repeated")) throw new Error("The two passwords differ.");
  return values.raw("password");
}
