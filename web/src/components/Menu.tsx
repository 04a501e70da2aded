import { useId, useRef, useState, type KeyboardEvent, type ReactNode } from "react";
import { Button } from "./Button";

export interface Action {
  label: string;
  run: () => void;
  danger?: boolean;
  /** The heading under which the menu lists the action. */
  group?: string;
  /** Why the action is not possible at the moment. */
  disabled?: string | false;
}

/** A list of actions, in which a condition that is false stands for none. */
export type Actions = (Action | false | undefined)[];

const margin = 8;

function moveFocus(event: KeyboardEvent<HTMLElement>) {
  const items = [...event.currentTarget.querySelectorAll<HTMLElement>("[role=menuitem]")];
  const at = items.indexOf(document.activeElement as HTMLElement);
  const target = { ArrowDown: (at + 1) % items.length, ArrowUp: at - 1, Home: 0, End: -1 }[event.key];
  if (event.key === "Tab") event.currentTarget.hidePopover();
  if (target === undefined) return;
  event.preventDefault();
  items.at(target)?.focus();
}

/** Puts the menu under its button, and keeps it within the window. */
function place(menu: HTMLElement, button: HTMLElement) {
  const anchor = button.getBoundingClientRect();
  const top = Math.min(anchor.bottom + 4, innerHeight - menu.offsetHeight - margin);
  menu.style.top = `${Math.max(margin, top)}px`;
  menu.style.left = `${Math.max(margin, anchor.right - menu.offsetWidth)}px`;
}

function MenuItem({ action, explains }: { action: Action; explains: boolean }) {
  return (
    <button
      type="button"
      role="menuitem"
      tabIndex={-1}
      className={action.danger ? "danger" : undefined}
      aria-disabled={!!action.disabled}
      title={action.disabled || undefined}
      onClick={({ currentTarget }) => {
        if (action.disabled) return;
        currentTarget.closest<HTMLElement>("[popover]")?.hidePopover();
        action.run();
      }}
    >
      {action.label}
      {explains && action.disabled && <small aria-hidden="true">{action.disabled}</small>}
    </button>
  );
}

/** A button that opens a menu. Without children, it shows three dots and is named by the label. */
export function Menu({
  label,
  actions,
  children,
}: {
  label: string;
  actions: Actions;
  children?: ReactNode;
}) {
  const id = useId();
  const button = useRef<HTMLButtonElement>(null);
  const [open, setOpen] = useState(false);
  const items = actions.filter((action) => !!action);
  if (items.length === 0) return null;
  const groups = [...new Set(items.map((action) => action.group))];
  // A reason that several actions share is spelled out at the first of them.
  const item = (action: Action) => (
    <MenuItem
      key={action.label}
      action={action}
      explains={action === items.find((a) => a.disabled === action.disabled)}
    />
  );
  return (
    <>
      <Button
        ref={button}
        variant={children ? "secondary" : "quiet"}
        small={!children}
        popoverTarget={id}
        aria-haspopup="menu"
        aria-label={children ? undefined : label}
      >
        {children ?? "•••"}
        {children && <span className="caret" />}
      </Button>
      <div
        id={id}
        popover="auto"
        role="menu"
        aria-label={label}
        className={open ? "menu placed" : "menu"}
        onKeyDown={moveFocus}
        onToggle={({ newState, currentTarget }) => {
          setOpen(newState === "open");
          if (newState !== "open" || !button.current) return;
          place(currentTarget, button.current);
          currentTarget.querySelector<HTMLElement>("[role=menuitem]")?.focus();
        }}
      >
        {groups.length > 1
          ? groups.map((group) => (
              <div key={group ?? ""} role="group" aria-label={group}>
                <div className="eyebrow" aria-hidden="true">
                  {group}
                </div>
                {items.filter((action) => action.group === group).map(item)}
              </div>
            ))
          : items.map(item)}
      </div>
    </>
  );
}
