import type { ComponentProps } from "react";
import { Link, type LinkProps } from "react-router";

interface Look {
  /** "destructive" leads to the question whether to destroy something, and "danger" confirms it. */
  variant?: "primary" | "secondary" | "destructive" | "danger" | "quiet";
  small?: boolean;
}

function classes({ variant = "secondary", small }: Look): string {
  return `button ${variant}${small ? " small" : ""}`;
}

export function Button({ variant, small, ...props }: Look & ComponentProps<"button">) {
  return <button type="button" className={classes({ variant, small })} {...props} />;
}

export function LinkButton({ variant, small, ...props }: Look & LinkProps) {
  return <Link className={classes({ variant, small })} {...props} />;
}
