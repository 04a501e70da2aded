// Labelled form controls. Form reads their values by name, so they need no state of their own.

import { useId, useState, type ComponentProps, type ReactNode } from "react";

interface Labelled {
  label: string;
  hint?: ReactNode;
}

interface ControlIds {
  id: string;
  "aria-describedby"?: string;
}

function Field({ label, hint, control }: Labelled & { control: (ids: ControlIds) => ReactNode }) {
  const id = useId();
  return (
    <div className="field">
      <label htmlFor={id}>{label}</label>
      {control({ id, "aria-describedby": hint ? `${id}-hint` : undefined })}
      {hint && <small id={`${id}-hint`}>{hint}</small>}
    </div>
  );
}

export function TextField({ label, hint, ...props }: Labelled & ComponentProps<"input">) {
  // An input would drop the line breaks of a value that was set through the API.
  if (typeof props.defaultValue === "string" && /[\r\n]/.test(props.defaultValue)) {
    const { name, defaultValue, required, readOnly, maxLength } = props;
    return <TextAreaField {...{ label, hint, name, defaultValue, required, readOnly, maxLength }} />;
  }
  const control = (ids: ControlIds) => <input autoComplete="off" spellCheck={false} {...ids} {...props} />;
  return <Field label={label} hint={hint} control={control} />;
}

export function TextAreaField({ label, hint, ...props }: Labelled & ComponentProps<"textarea">) {
  const control = (ids: ControlIds) => <textarea rows={4} spellCheck={false} {...ids} {...props} />;
  return <Field label={label} hint={hint} control={control} />;
}

export interface Option {
  value: string;
  label: string;
  disabled?: boolean;
}

export function SelectField({
  label,
  hint,
  options,
  ...props
}: Labelled & { options: Option[] } & ComponentProps<"select">) {
  // Form compares with this value, which the element of a controlled field does not keep.
  const [first] = useState(props.value ?? props.defaultValue ?? options[0]?.value);
  const control = (ids: ControlIds) => (
    <select {...ids} {...props} data-first={first}>
      {options.map((option) => (
        <option key={option.value} value={option.value} disabled={option.disabled}>
          {option.label}
        </option>
      ))}
    </select>
  );
  return <Field label={label} hint={hint} control={control} />;
}

/** A checkbox, or a radio button with type="radio". */
export function CheckField({ label, hint, ...props }: Labelled & ComponentProps<"input">) {
  const id = useId();
  return (
    <div className="check">
      <input id={id} type="checkbox" aria-describedby={hint ? `${id}-hint` : undefined} {...props} />
      <label htmlFor={id}>{label}</label>
      {hint && <small id={`${id}-hint`}>{hint}</small>}
    </div>
  );
}

export function FieldGroup({ label, children }: { label: string; children: ReactNode }) {
  return (
    <fieldset className="field-group">
      <legend>{label}</legend>
      {children}
    </fieldset>
  );
}
