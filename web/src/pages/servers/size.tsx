// The size of a server: a flavor, typed numbers, or a flavor with some numbers changed.

import { TextField } from "../../components";
import type { FlavorSize } from "./server";

/** What the user has typed. A number that is missing is the base's. */
export interface TypedSize {
  vcpus?: string;
  /** In GiB. */
  memory?: string;
  disk?: string;
}

export function sizeOf(base: FlavorSize, typed: TypedSize): FlavorSize {
  return {
    ...base,
    vcpus: Number(typed.vcpus ?? base.vcpus),
    ram: typed.memory === undefined ? base.ram : Math.round(Number(typed.memory) * 1024),
    disk: Number(typed.disk ?? base.disk),
  };
}

export function sameSize(a: FlavorSize, b: FlavorSize): boolean {
  return a.vcpus === b.vcpus && a.ram === b.ram && a.disk === b.disk;
}

/** Returns the flavor ID that asks for a size. Its other settings are those of the flavor, if there is one. */
export function flavorRefOf(size: FlavorSize, flavor?: FlavorSize & { id: string }): string {
  if (flavor && sameSize(size, flavor)) return flavor.id;
  return `custom-${size.vcpus}c-${size.ram}m${size.disk ? `-${size.disk}g` : ""}${flavor ? `-of-${flavor.id}` : ""}`;
}

interface SizeFieldsProps {
  base: FlavorSize;
  typed: TypedSize;
  onChange: (typed: TypedSize) => void;
  /** The smallest root disk in GiB. Without it, the root disk is not part of the size. */
  leastDisk?: number;
}

export function SizeFields({ base, typed, onChange, leastDisk }: SizeFieldsProps) {
  const bind = (key: keyof TypedSize, value: number) => ({
    type: "number",
    required: true,
    value: typed[key] ?? value,
    onChange: (event: { target: { value: string } }) => onChange({ ...typed, [key]: event.target.value }),
  });
  return (
    <div className="field-row">
      <TextField label="vCPUs" min={1} {...bind("vcpus", base.vcpus)} />
      <TextField label="Memory (GiB)" min={1 / 16} step="any" {...bind("memory", base.ram / 1024)} />
      {leastDisk !== undefined && (
        // A flavor without a disk gives the server one of its image's size.
        <TextField
          label="Root disk (GiB)"
          min={base.disk === 0 && typed.disk === undefined ? 0 : leastDisk}
          {...bind("disk", base.disk)}
        />
      )}
    </div>
  );
}
