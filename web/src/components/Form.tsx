import { useState, type ComponentProps, type ReactNode } from "react";
import { remedyOf } from "../api/http";
import { refresh } from "../api/query";
import { messageOf } from "../format";
import { Button } from "./Button";
import { Notice } from "./display";
import { Message } from "./Message";

type Field = HTMLInputElement | HTMLTextAreaElement | HTMLSelectElement;

/** The fields that the user has used. A select field shows another value if its first one is not offered. */
const touched = new WeakSet<EventTarget>();

/** The browser's own changes to line breaks do not count. */
function isEdited(field: Field): boolean {
  if (field instanceof HTMLSelectElement) return touched.has(field) && field.value !== field.dataset.first;
  if (field instanceof HTMLInputElement && ["checkbox", "radio"].includes(field.type))
    return field.checked !== field.defaultChecked;
  return field.value !== field.defaultValue.replace(/\r\n?/g, "\n");
}

/** Applies the user's edit of a list to the present list, for a request that replaces all of it. */
export function mergeEdit(shown: string[], edited: string[], present: string[]): string[] {
  const kept = present.filter((item) => edited.includes(item) || !shown.includes(item));
  return [...new Set([...kept, ...edited.filter((item) => !shown.includes(item))])];
}

/** The values of a form's fields, by their names. */
export class FormValues {
  private readonly data: FormData;

  constructor(private readonly form: HTMLFormElement) {
    this.data = new FormData(form);
  }

  /** Reads the fields as they are now. */
  again(): FormValues {
    return new FormValues(this.form);
  }

  /** Returns the text exactly as it was typed. */
  raw(name: string): string {
    const value = this.data.get(name);
    return typeof value === "string" ? value : "";
  }

  /** Returns the text without surrounding white space. */
  text(name: string): string {
    return this.raw(name).trim();
  }

  /** Returns undefined for an empty field, which leaves its key out of a JSON body. */
  optional(name: string): string | undefined {
    return this.text(name) || undefined;
  }

  number(name: string): number | undefined {
    return this.text(name) ? Number(this.text(name)) : undefined;
  }

  checked(name: string): boolean {
    return this.data.has(name);
  }

  /** Returns the values of all checked boxes with this name. */
  all(name: string): string[] {
    return this.data.getAll(name).filter((value) => typeof value === "string");
  }

  /** Whether the user has changed a field with one of these names. */
  edited(...names: string[]): boolean {
    return [...this.form.querySelectorAll<Field>("[name]")].some(
      (f) => names.includes(f.name) && isEdited(f),
    );
  }

  /**
   * Keeps the values whose fields were edited, so that a request does not undo what others have changed
   * since the form was opened. A value's field has the name of its key, unless fields lists others.
   * Without any edit, it returns undefined.
   */
  edits<T extends object>(values: T, fields: { [K in keyof T]?: string[] } = {}): Partial<T> | undefined {
    const kept = Object.entries(values).filter(([key]) => this.edited(...(fields[key as keyof T] ?? [key])));
    return kept.length > 0 ? (Object.fromEntries(kept) as Partial<T>) : undefined;
  }

  file(name: string): File | undefined {
    const value = this.data.get(name);
    return value instanceof File && value.name ? value : undefined;
  }
}

export interface FormProps {
  submitLabel: string;
  /** Makes the change. If it throws, the form shows the message and keeps its values. */
  onSubmit: (values: FormValues) => Promise<unknown>;
  onChange?: (values: FormValues) => void;
  danger?: boolean;
  /** Anything but true says why the form cannot be submitted, and is shown above the buttons. */
  disabled?: ReactNode;
  /** Further buttons, such as Cancel. */
  secondary?: ReactNode;
  children?: ReactNode;
}

/** The browser takes white space for a value, but the API does not. */
function requireText(form: HTMLFormElement): void {
  for (const field of form.querySelectorAll<HTMLInputElement>(
    "input[required]:enabled, textarea[required]:enabled",
  )) {
    if (field.type === "password" || field.value.trim()) continue;
    field.focus();
    throw new Error(`Fill in the field “${field.labels?.[0]?.textContent ?? field.ariaLabel}”.`);
  }
}

/** Brings a new error into view, with the buttons below it. */
function reveal(error: HTMLElement | null): void {
  error?.parentElement?.scrollIntoView({ block: "nearest" });
}

export function Form({ submitLabel, onSubmit, onChange, danger, disabled, secondary, children }: FormProps) {
  const [busy, setBusy] = useState(false);
  const [error, setError] = useState<{ failure: unknown }>();

  const submit: ComponentProps<"form">["onSubmit"] = async (event) => {
    event.preventDefault();
    event.stopPropagation();
    if (busy) return;
    setBusy(true);
    setError(undefined);
    try {
      requireText(event.currentTarget);
      await onSubmit(new FormValues(event.currentTarget));
    } catch (failure) {
      setError({ failure });
    } finally {
      setBusy(false);
      refresh();
    }
  };

  return (
    <form
      className="form"
      method="post"
      onSubmit={submit}
      onChange={(event) => {
        touched.add(event.target);
        onChange?.(new FormValues(event.currentTarget));
      }}
    >
      {children}
      <div className="form-end">
        {disabled && disabled !== true && <Notice tone="warn">{disabled}</Notice>}
        {error && (
          <div ref={reveal}>
            <Notice tone="bad">
              <Message text={messageOf(error.failure)} remedy={remedyOf(error.failure)} />
            </Notice>
          </div>
        )}
        <div className="form-buttons">
          {secondary}
          <Button
            type="submit"
            variant={danger ? "danger" : "primary"}
            disabled={!!disabled}
            aria-busy={busy}
          >
            {submitLabel}
          </Button>
        </div>
      </div>
    </form>
  );
}
