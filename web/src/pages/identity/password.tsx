import { TextField, type FormValues } from "../../components";

export function NewPasswordFields() {
  return (
    <>
      <TextField name="password" label="New password" type="password" autoComplete="new-password" required />
      <TextField
        name="repeated"
        label="Repeat the password"
        type="password"
        autoComplete="new-password"
        required
      />
    </>
  );
}

/** Returns the password of NewPasswordFields, and throws if it was mistyped. */
export function newPassword(values: FormValues): string {
  if (values.raw("password") !== values.raw("repeated")) throw new Error("The two passwords differ.");
  return values.raw("password");
}
