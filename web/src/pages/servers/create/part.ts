// What the sections of the create form have in common.

import type { Option } from "../../../components";
import type { Catalog } from "./catalog";
import type { Order } from "./order";

export interface PartProps {
  order: Order;
  offer: Catalog;
  set: (change: Partial<Order>) => void;
}

type KeysOf<Value> = { [K in keyof Order]: Order[K] extends Value ? K : never }[keyof Order];

/** Returns the properties that connect a control to one value of the order. */
export function bind({ order, set }: PartProps, key: KeysOf<string>) {
  return {
    value: order[key],
    onChange: (event: { target: { value: string } }) => set({ [key]: event.target.value }),
  };
}

export function withEmpty(label: string, options: Option[]): Option[] {
  return [{ value: "", label }, ...options];
}
