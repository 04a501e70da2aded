import {
  createContext,
  useContext,
  useEffect,
  useId,
  useLayoutEffect,
  useRef,
  useState,
  type ReactNode,
} from "react";
import { useLocation } from "react-router";
import { remedyOf } from "../api/http";
import { messageOf } from "../format";
import { Button } from "./Button";
import { Notice } from "./display";
import { Form, type FormProps, type FormValues } from "./Form";
import { createStore } from "./store";
import { toast } from "./Toast";

interface DialogProps {
  title: string;
  /** Called on Escape. Without it, the dialog cannot be dismissed. */
  onClose?: () => void;
  wide?: boolean;
  children: ReactNode;
}

/** A modal dialog. The browser keeps the focus inside, and restores it afterwards. */
export function Dialog({ title, onClose, wide, children }: DialogProps) {
  const ref = useRef<HTMLDialogElement>(null);
  const titleId = useId();
  useLayoutEffect(() => {
    const dialog = ref.current;
    dialog?.showModal();
    dialog?.querySelector<HTMLElement>("input:not([readonly]), select, textarea")?.focus();
    return () => dialog?.close();
  }, []);
  return (
    <dialog
      ref={ref}
      className={wide ? "wide" : undefined}
      aria-labelledby={titleId}
      onClose={({ currentTarget: dialog }) => {
        if (dialog.open || !dialog.isConnected) return;
        if (onClose) onClose();
        else dialog.showModal();
      }}
    >
      <h2 id={titleId}>{title}</h2>
      {children}
    </dialog>
  );
}

const opened = createStore<{ id: number; content: ReactNode } | null>(null);
const CloseContext = createContext<() => void>(() => undefined);
let lastId = 0;

/** Shows a FormDialog or an InfoDialog, in place of any other. It outlives the row that opened it. */
export function openDialog(content: ReactNode): void {
  opened.set({ id: ++lastId, content });
}

/** Returns the function that closes the surrounding dialog. */
export function useCloseDialog(): () => void {
  return useContext(CloseContext);
}

/** Renders the dialog from openDialog, and closes it when the user leaves the page. */
export function DialogHost() {
  const dialog = opened.useValue();
  const { pathname } = useLocation();
  useEffect(() => () => opened.set(null), [pathname]);
  if (!dialog) return null;
  const close = () => {
    if (opened.get()?.id === dialog.id) opened.set(null);
  };
  return (
    <CloseContext key={dialog.id} value={close}>
      {dialog.content}
    </CloseContext>
  );
}

interface FormDialogProps extends Omit<FormProps, "secondary" | "onSubmit"> {
  title: string;
  /** Makes the change. One that takes many requests must stop when the dialog is no longer open. */
  onSubmit: (values: FormValues, isOpen: () => boolean) => Promise<unknown>;
  /** The message to show after the change. */
  success?: string;
  wide?: boolean;
}

/** A form that closes when its change has succeeded. */
export function FormDialog({ title, success, wide, onSubmit, ...form }: FormDialogProps) {
  const close = useCloseDialog();
  const open = useRef(false);
  useLayoutEffect(() => {
    open.current = true;
    return () => void (open.current = false);
  }, []);
  return (
    <Dialog title={title} onClose={close} wide={wide}>
      <Form
        {...form}
        secondary={<Button onClick={close}>Cancel</Button>}
        onSubmit={async (values) => {
          try {
            await onSubmit(values, () => open.current);
          } catch (error) {
            if (!open.current) toast(`${title}: ${messageOf(error)}`, "bad", remedyOf(error));
            throw error;
          }
          close();
          if (success) toast(success);
        }}
      />
    </Dialog>
  );
}

/** A dialog that only shows something. */
export function InfoDialog({ children, ...props }: Omit<DialogProps, "onClose">) {
  const close = useCloseDialog();
  return (
    <Dialog {...props} onClose={close}>
      {children}
      <div className="form-buttons">
        <Button onClick={close}>Close</Button>
      </div>
    </Dialog>
  );
}

interface SecretDialogProps extends Omit<DialogProps, "onClose"> {
  /** What is shown, such as "the codes". */
  what: string;
  /** A further button. */
  action?: ReactNode;
}

/** Shows something that cannot be shown again. Escape does not close it, but asks whether that is saved. */
export function SecretDialog({ what, action, children, ...props }: SecretDialogProps) {
  const close = useCloseDialog();
  const [escapes, setEscapes] = useState(0);
  return (
    <Dialog key={escapes} {...props} onClose={() => setEscapes(escapes + 1)}>
      {children}
      {escapes > 0 && (
        <Notice tone="warn">Have you saved {what}? There is no way back once you close this.</Notice>
      )}
      <div className="form-buttons">
        {action}
        <Button onClick={close}>Close</Button>
      </div>
    </Dialog>
  );
}

/** Lists what a change takes along or breaks, after a sentence that says which. Without items, it shows nothing. */
export function Affected({ items, children }: { items: ReactNode[]; children: ReactNode }) {
  if (items.length === 0) return null;
  return (
    <Notice tone="warn">
      {children}
      <ul className="affected">
        {items.map((item, i) => (
          <li key={i}>{item}</li>
        ))}
      </ul>
    </Notice>
  );
}

/** Asks before deleting something, by its kind and name. The consequence is a sentence, or an element with Affected. */
export function confirmDelete(
  kind: string,
  name: string,
  remove: () => Promise<unknown>,
  consequence?: ReactNode,
): void {
  const isSentence = typeof consequence === "string";
  openDialog(
    <FormDialog
      title={`Delete ${kind}`}
      submitLabel="Delete"
      danger
      success={`Deleted ${kind} ${name}.`}
      onSubmit={remove}
    >
      <p>
        Delete the {kind} <strong>{name}</strong>? {isSentence ? consequence : "This cannot be undone."}
      </p>
      {!isSentence && consequence}
    </FormDialog>,
  );
}
