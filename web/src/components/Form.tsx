import { useState, type ComponentProps, type ReactNode } from "react";
import { remedyOf } from "../api/http";
import { refresh } from "../api/query";
import { messageOf } from "../format";
import { Button } from "./Button";
import { Notice } from "./display";
import { Message } from "./Message";

/** The values of a form's fields, by their names. */
export class FormValues {
  private readonly data: FormData;

  constructor(private readonly form: HTMLFormElement) {
    this.data = new FormData(form);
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

  /** Whether the user has changed a text field. The browser's own changes to line breaks do not count. */
  edited(name: string): boolean {
    const field = this.form.elements.namedItem(name) as HTMLInputElement | HTMLTextAreaElement;
    return field.value !== field.defaultValue.replace(/\r\n?/g, "\n");
  }

  /** Keeps the values whose text fields, named by the keys, were edited. Without any, it returns undefined. */
  edits<T extends object>(values: T): Partial<T> | undefined {
    const kept = Object.entries(values).filter(([name]) => this.edited(name));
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
      onChange={(e) => onChange?.(new FormValues(e.currentTarget))}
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
