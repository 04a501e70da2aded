import type { ComponentProps } from "react";
import { Link, type LinkProps } from "react-router";
import { toast } from "./Toast";

interface Look {
  /** "destructive" leads to the question whether to destroy something, and "danger" confirms it. */
  variant?: "primary" | "secondary" | "destructive" | "danger" | "quiet";
  small?: boolean;
}

function classes({ variant = "secondary", small }: Look): string {
  return `button ${variant}${small ? " small" : ""}`;
}

interface ButtonProps extends Look, Omit<ComponentProps<"button">, "disabled"> {
  /** A text says why the action is not possible. Pointing at the button or pressing it shows the text. */
  disabled?: boolean | string;
}

export function Button({ variant, small, disabled, ...props }: ButtonProps) {
  const state =
    disabled && disabled !== true
      ? { "aria-disabled": true, title: disabled, onClick: () => toast(disabled, "neutral") }
      : { disabled: !!disabled };
  return <button type="button" className={classes({ variant, small })} {...props} {...state} />;
}

export function LinkButton({ variant, small, ...props }: Look & LinkProps) {
  return <Link className={classes({ variant, small })} {...props} />;
}
