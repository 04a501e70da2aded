// Lists of the Compute API that several pages choose from.

import { compute, withQuery } from "../../api/client";
import { poll, useList } from "../../api/query";
import type { Named } from "../../auth/session";
import { bytes, count, MiB } from "../../format";
import { deletedStatus, listUrl } from "../servers/listed";

export interface Flavor extends Named {
  vcpus: number;
  ram: number;
  disk: number;
  description: string | null;
  extra_specs?: Record<string, string>;
  "os-flavor-access:is_public": boolean;
}

export interface KeyPair {
  name: string;
  type: string;
  fingerprint: string;
  public_key: string;
}

/** Reads only IDs and names, and seldom, because a project can have thousands of servers. */
export function useServerNames(allProjects = false) {
  return useList<Named>(`${compute}/servers${allProjects ? "?all_tenants=1" : ""}`, "servers", {
    every: poll.slow,
  });
}

/** Is like useServerNames, for pages that name servers. It also has those in the recycle bin, and says so. */
export function useKnownServers(allProjects = false): Named[] | undefined {
  const path = withQuery(listUrl, {
    status: deletedStatus,
    all_projects: allProjects || undefined,
    limit: 1000,
  });
  const deleted = useList<Named>(path, "instances", { every: poll.slow }).data ?? [];
  const marked = deleted.map(({ id, name }) => ({ id, name: `${name} (in the recycle bin)` }));
  return useServerNames(allProjects).data?.concat(marked);
}

export function useKeyPairs() {
  return useList<{ keypair: KeyPair }>(`${compute}/os-keypairs`, "keypairs");
}

export const flavorsUrl = `${compute}/flavors`;

/** Returns the flavors from the smallest to the largest. With all set, an administrator also gets private ones. */
export function useFlavors(all = false) {
  const query = useList<Flavor>(`${flavorsUrl}/detail${all ? "?is_public=none" : ""}`, "flavors");
  return {
    ...query,
    data: query.data?.toSorted((a, b) => a.vcpus - b.vcpus || a.ram - b.ram || a.disk - b.disk),
  };
}

export function sizeOf({ vcpus, ram, disk }: Pick<Flavor, "vcpus" | "ram" | "disk">): string {
  return `${count(vcpus, "vCPU")}, ${bytes(ram * MiB)} memory, ${disk} GiB disk`;
}
