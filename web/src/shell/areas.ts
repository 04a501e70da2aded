// The top-level pages, in the order of the navigation. Each module's default export handles its path
// and everything below it.
//
// No page is part of the first load. The shell fetches the others once the first is shown, so that a user
// can still open them, and read why they are unavailable, after the node has stopped answering.

import { lazyPage, type LazyPage } from "./lazyPage";

const Aggregates = lazyPage(() => import("../pages/aggregates/Aggregates"));
const Backups = lazyPage(() => import("../pages/backups/Backups"));
const Capacity = lazyPage(() => import("../pages/capacity/CapacityPage"));
const Flavors = lazyPage(() => import("../pages/compute/Flavors"));
const KeyPairs = lazyPage(() => import("../pages/compute/KeyPairs"));
const ServerGroups = lazyPage(() => import("../pages/compute/ServerGroups"));
const Events = lazyPage(() => import("../pages/events/Events"));
const Hosts = lazyPage(() => import("../pages/hosts/Hosts"));
const Incident = lazyPage(() => import("../pages/incident/IncidentPage"));
const Account = lazyPage(() => import("../pages/identity/Account"));
const Groups = lazyPage(() => import("../pages/identity/Groups"));
const Projects = lazyPage(() => import("../pages/identity/Projects"));
const Users = lazyPage(() => import("../pages/identity/Users"));
const Images = lazyPage(() => import("../pages/images/Images"));
const FloatingIps = lazyPage(() => import("../pages/networks/FloatingIps"));
const LoadBalancers = lazyPage(() => import("../pages/networks/LoadBalancers"));
const Networks = lazyPage(() => import("../pages/networks/Networks"));
const Routers = lazyPage(() => import("../pages/networks/Routers"));
const SecurityGroups = lazyPage(() => import("../pages/networks/SecurityGroups"));
const Overview = lazyPage(() => import("../pages/overview/Overview"));
const Servers = lazyPage(() => import("../pages/servers/Servers"));
const Templates = lazyPage(() => import("../pages/servers/TemplateList"));
const RecycleBin = lazyPage(() => import("../pages/servers/RecycleBin"));
const Settings = lazyPage(() => import("../pages/settings/Settings"));
const Start = lazyPage(() => import("../pages/start/Start"));
const Storage = lazyPage(() => import("../pages/storage/Storage"));
const VolumeGroups = lazyPage(() => import("../pages/storage/VolumeGroups"));
const Snapshots = lazyPage(() => import("../pages/volumes/Snapshots"));
const Volumes = lazyPage(() => import("../pages/volumes/Volumes"));

export interface Area {
  path: string;
  /** The link's text. An area without one is not in the navigation. */
  label?: string;
  group?: "Compute" | "Storage" | "Network" | "Cluster";
  adminOnly?: boolean;
  page: LazyPage;
}

export const areas: Area[] = [
  { path: "", label: "Overview", page: Overview },
  { path: "capacity", label: "Capacity", page: Capacity },
  { path: "events", label: "Events", page: Events },
  { path: "start", page: Start },
  { path: "incident", page: Incident },
  { path: "account", page: Account },
  { path: "servers", label: "Servers", group: "Compute", page: Servers },
  { path: "templates", label: "Templates", group: "Compute", page: Templates },
  { path: "recycle-bin", label: "Recycle bin", group: "Compute", page: RecycleBin },
  { path: "flavors", label: "Flavors", group: "Compute", page: Flavors },
  { path: "keys", label: "SSH keys", group: "Compute", page: KeyPairs },
  { path: "server-groups", label: "Server groups", group: "Compute", page: ServerGroups },
  { path: "images", label: "Images", group: "Storage", page: Images },
  { path: "volumes", label: "Volumes", group: "Storage", page: Volumes },
  { path: "volume-groups", label: "Volume groups", group: "Storage", page: VolumeGroups },
  { path: "snapshots", label: "Snapshots", group: "Storage", page: Snapshots },
  { path: "backups", label: "Backups", group: "Storage", page: Backups },
  { path: "networks", label: "Networks", group: "Network", page: Networks },
  { path: "routers", label: "Routers", group: "Network", page: Routers },
  { path: "floating-ips", label: "Floating IPs", group: "Network", page: FloatingIps },
  { path: "security-groups", label: "Security groups", group: "Network", page: SecurityGroups },
  { path: "load-balancers", label: "Load balancers", group: "Network", page: LoadBalancers },
  { path: "hosts", label: "Hosts", group: "Cluster", adminOnly: true, page: Hosts },
  { path: "aggregates", label: "Aggregates and zones", group: "Cluster", adminOnly: true, page: Aggregates },
  { path: "storage", label: "Storage", group: "Cluster", adminOnly: true, page: Storage },
  { path: "projects", label: "Projects", group: "Cluster", adminOnly: true, page: Projects },
  { path: "users", label: "Users", group: "Cluster", adminOnly: true, page: Users },
  { path: "groups", label: "User groups", group: "Cluster", adminOnly: true, page: Groups },
  { path: "settings", label: "Settings", group: "Cluster", adminOnly: true, page: Settings },
];

/** All that the operator of single servers can use. */
const operatorAreas = ["servers", "events", "account"];

export function mayUse(
  { isAdmin, onlyServers }: { isAdmin: boolean; onlyServers: boolean },
  { path, adminOnly }: { path: string; adminOnly?: boolean },
): boolean {
  return onlyServers ? operatorAreas.includes(path) : isAdmin || !adminOnly;
}
