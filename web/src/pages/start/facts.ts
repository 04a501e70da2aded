import type { Named } from "../../auth/session";
import type { Flavor, KeyPair } from "../compute/lists";
import type { Image } from "../images/image";
import { usableNetworks, type Network, type Networking } from "../networks/model";
import type { SecurityGroup } from "../networks/securityRules";
import type { QuotaSet } from "../servers/create/quota";

export interface Server extends Named {
  status: string;
  key_name: string | null;
  /** An empty string if the server boots from a volume. */
  image: { id: string } | "";
  addresses: Record<string, { addr: string; version: number; "OS-EXT-IPS:type": "fixed" | "floating" }[]>;
  fault?: { message: string };
}

/** What the API says about the project. Each step decides from it whether it is done. */
export interface Facts {
  isAdmin: boolean;
  projectId: string;
  projectName: string;
  quota: QuotaSet;
  recycleBinSeconds: number;
  backsUpAllProjects: boolean;
  /** The project asks for high availability, or the cluster is protected and can fail over. */
  suggestsHa: boolean;
  userName: string;
  n: Networking;
  /** Whether a host has a provider bridge. Only administrators can tell. */
  hasBridge: boolean;
  images: Image[];
  flavors: Flavor[];
  keys: KeyPair[];
  defaultGroup?: SecurityGroup;
  /** The project's newest server. */
  server?: Server;
}

/** Returns the networks on which a server of the project gets an address. */
export function serverNetworks({ n, projectId }: Facts): Network[] {
  return usableNetworks(n, projectId).filter((net) => net.subnets.length > 0 || net["kilonova:unmanaged"]);
}
