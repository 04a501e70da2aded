// A tile in the colour of a guest's operating system.

import { Disc3 } from "lucide-react";
import "./system.css";

/** The properties of an image, or those that a volume has kept of one. */
export interface Origin {
  name?: string | null;
  image_name?: string;
  os_distro?: string;
  os_type?: string;
}

const systems: [pattern: RegExp, letters: string, color: string][] = [
  [/debian/, "De", "#b5043b"],
  [/ubuntu/, "Ub", "#c7400f"],
  [/rocky/, "Ro", "#0a7d57"],
  [/alma/, "Al", "#0f5c8c"],
  [/fedora/, "Fe", "#2f62a8"],
  [/centos/, "Ce", "#8c2478"],
  [/rhel|red ?hat/, "RH", "#c00000"],
  [/suse|sles/, "Su", "#3b7a14"],
  [/alpine/, "Ap", "#0d597f"],
  [/freebsd/, "BSD", "#a32a26"],
  [/windows|\bwin-?\d/, "Win", "#0067b8"],
  [/cirros/, "Ci", "#56607a"],
];

/** The name decides only if the properties do not. The tile is decoration, and stands beside that name. */
export function SystemMark({ origin = {} }: { origin?: Origin }) {
  const texts = [origin.os_distro, origin.os_type, origin.name ?? origin.image_name];
  const [, letters, color] =
    texts.map((text) => systems.find(([pattern]) => pattern.test(text?.toLowerCase() ?? ""))).find(Boolean) ??
    [];
  return (
    <span
      className="system-mark"
      style={{ backgroundColor: color }}
      data-letters={letters}
      aria-hidden="true"
    >
      {!letters && <Disc3 />}
    </span>
  );
}
