// The top-level pages, in the order of the navigation. Each module's default export handles its path
// and everything below it.
//
// The pages are part of the first load, so that a user can still open them, and read why they are
// unavailable, after the node has stopped answering. Consoles and graphs are loaded on demand.

import type { ComponentType } from "react";
import Backups from "../pages/backups/Backups";
import Flavors from "../pages/compute/Flavors";
import KeyPairs from "../pages/compute/KeyPairs";
import ServerGroups from "../pages/compute/ServerGroups";
import Events from "../pages/events/Events";
import Hosts from "../pages/hosts/Hosts";
import Account from "../pages/identity/Account";
import Projects from "../pages/identity/Projects";
import Users from "../pages/identity/Users";
import Images from "../pages/images/Images";
import FloatingIps from "../pages/networks/FloatingIps";
import LoadBalancers from "../pages/networks/LoadBalancers";
import Networks from "../pages/networks/Networks";
import Routers from "../pages/networks/Routers";
import SecurityGroups from "../pages/networks/SecurityGroups";
import Overview from "../pages/overview/Overview";
import Servers from "../pages/servers/Servers";
import Settings from "../pages/settings/Settings";
import Start from "../pages/start/Start";
import Snapshots from "../pages/volumes/Snapshots";
import Volumes from "../pages/volumes/Volumes";

export interface Area {
  path: string;
  /** The link's text. An area without one is not in the navigation. */
  label?: string;
  group?: "Compute" | "Storage" | "Network" | "Cluster";
  adminOnly?: boolean;
  page: ComponentType;
}

export const areas: Area[] = [
  { path: "", label: "Overview", page: Overview },
  { path: "events", label: "Events", page: Events },
  { path: "start", page: Start },
  { path: "account", page: Account },
  { path: "servers", label: "Servers", group: "Compute", page: Servers },
  { path: "flavors", label: "Flavors", group: "Compute", page: Flavors },
  { path: "keys", label: "SSH keys", group: "Compute", page: KeyPairs },
  { path: "server-groups", label: "Server groups", group: "Compute", page: ServerGroups },
  { path: "images", label: "Images", group: "Storage", page: Images },
  { path: "volumes", label: "Volumes", group: "Storage", page: Volumes },
  { path: "snapshots", label: "Snapshots", group: "Storage", page: Snapshots },
  { path: "backups", label: "Backups", group: "Storage", page: Backups },
  { path: "networks", label: "Networks", group: "Network", page: Networks },
  { path: "routers", label: "Routers", group: "Network", page: Routers },
  { path: "floating-ips", label: "Floating IPs", group: "Network", page: FloatingIps },
  { path: "security-groups", label: "Security groups", group: "Network", page: SecurityGroups },
  { path: "load-balancers", label: "Load balancers", group: "Network", page: LoadBalancers },
  { path: "hosts", label: "Hosts", group: "Cluster", adminOnly: true, page: Hosts },
  { path: "projects", label: "Projects", group: "Cluster", adminOnly: true, page: Projects },
  { path: "users", label: "Users", group: "Cluster", adminOnly: true, page: Users },
  { path: "settings", label: "Settings", group: "Cluster", adminOnly: true, page: Settings },
];
