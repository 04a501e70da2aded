// The top-level pages, in the order of the navigation. Each module's default export handles its path
// and everything below it.
//
// No page is part of the first load. The shell fetches the others once the first is shown, so that a user
// can still open them, and read why they are unavailable, after the node has stopped answering.

import {
  Archive,
  Disc3,
  HardDrive,
  LayoutDashboard,
  Monitor,
  Network,
  ScrollText,
  Server,
  Settings as Gear,
  UsersRound,
  type LucideIcon,
} from "lucide-react";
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
const Protection = lazyPage(() => import("../pages/protection/ProtectionPage"));
const Servers = lazyPage(() => import("../pages/servers/Servers"));
const Templates = lazyPage(() => import("../pages/servers/TemplateList"));
const RecycleBin = lazyPage(() => import("../pages/servers/RecycleBin"));
const Settings = lazyPage(() => import("../pages/settings/Settings"));
const Start = lazyPage(() => import("../pages/start/Start"));
const Statement = lazyPage(() => import("../pages/statement/StatementPage"));
const Storage = lazyPage(() => import("../pages/storage/Storage"));
const VolumeGroups = lazyPage(() => import("../pages/storage/VolumeGroups"));
const Snapshots = lazyPage(() => import("../pages/volumes/Snapshots"));
const Volumes = lazyPage(() => import("../pages/volumes/Volumes"));

export interface Area {
  path: string;
  /** The link's text. An area without one is not in the navigation. */
  label?: string;
  /** The icon of an entry of the sidebar. */
  icon?: LucideIcon;
  /** The path of the entry that the area belongs to, if it is none itself. */
  under?: string;
  adminOnly?: boolean;
  page: LazyPage;
}

export const areas: Area[] = [
  { path: "", label: "Overview", icon: LayoutDashboard, page: Overview },
  { path: "protection", label: "Protection", under: "", page: Protection },
  { path: "capacity", label: "Capacity", under: "", page: Capacity },
  { path: "statement", label: "Statement", under: "", page: Statement },
  { path: "servers", label: "Servers", icon: Monitor, page: Servers },
  { path: "templates", label: "Templates", under: "servers", page: Templates },
  { path: "recycle-bin", label: "Recycle bin", under: "servers", page: RecycleBin },
  { path: "flavors", label: "Flavors", under: "servers", page: Flavors },
  { path: "keys", label: "SSH keys", under: "servers", page: KeyPairs },
  { path: "server-groups", label: "Server groups", under: "servers", page: ServerGroups },
  { path: "images", label: "Images", icon: Disc3, page: Images },
  { path: "volumes", label: "Volumes", icon: HardDrive, page: Volumes },
  { path: "snapshots", label: "Snapshots", under: "volumes", page: Snapshots },
  { path: "volume-groups", label: "Volume groups", under: "volumes", page: VolumeGroups },
  { path: "networks", label: "Networks", icon: Network, page: Networks },
  { path: "routers", label: "Routers", under: "networks", page: Routers },
  { path: "floating-ips", label: "Floating IPs", under: "networks", page: FloatingIps },
  { path: "security-groups", label: "Security groups", under: "networks", page: SecurityGroups },
  { path: "load-balancers", label: "Load balancers", under: "networks", page: LoadBalancers },
  { path: "backups", label: "Backups", icon: Archive, page: Backups },
  { path: "hosts", label: "Hosts", icon: Server, adminOnly: true, page: Hosts },
  { path: "storage", label: "Storage", under: "hosts", adminOnly: true, page: Storage },
  { path: "aggregates", label: "Aggregates and zones", under: "hosts", adminOnly: true, page: Aggregates },
  { path: "projects", label: "Projects", icon: UsersRound, adminOnly: true, page: Projects },
  { path: "users", label: "Users", under: "projects", adminOnly: true, page: Users },
  { path: "groups", label: "User groups", under: "projects", adminOnly: true, page: Groups },
  { path: "events", label: "Events", icon: ScrollText, page: Events },
  { path: "settings", label: "Settings", icon: Gear, adminOnly: true, page: Settings },
  { path: "start", page: Start },
  { path: "incident", page: Incident },
  { path: "account", page: Account },
];

/** All that the operator of single servers can use. */
const operatorAreas = ["servers", "events", "account"];

export function mayUse(
  { isAdmin, onlyServers }: { isAdmin: boolean; onlyServers: boolean },
  { path, adminOnly }: { path: string; adminOnly?: boolean },
): boolean {
  return onlyServers ? operatorAreas.includes(path) : isAdmin || !adminOnly;
}
