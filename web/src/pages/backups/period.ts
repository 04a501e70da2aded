// Periods are seconds in the API, and days in forms.

import { count, duration } from "../../format";

export const day = 86400;

/** The period that forms suggest for a protection and between restore tests. */
export const suggestedDays = 7;

export function periodText(seconds: number): string {
  return seconds % day === 0 ? count(seconds / day, "day") : duration(seconds);
}

/** Returns a value in a larger unit, rounded for a form. */
export function inUnits(value: number, unit: number): number {
  return Number((value / unit).toPrecision(4));
}

/** Reverses inUnits. If the form still shows the old value, that is returned without the rounding. */
export function fromUnits(typed: number | undefined, unit: number, old = 0): number {
  return typed === inUnits(old, unit) ? old : Math.round((typed ?? 0) * unit);
}
