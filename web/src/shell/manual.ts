// Which page of the manual explains each page of the UI. A test of httpapi/ui checks every
// quoted name of a Markdown file in these sources, as a path below docs.

export const manualRoot = "/ui/manual/";

export const manualUrl = (page = "operations/README.md") => `${manualRoot}docs/${page}`;

/** The first pattern that matches the start of a path wins. */
const pages: [RegExp, string][] = [
  [/^\/servers\/new/, "operations/web-ui.md#create-a-server"],
  [/^\/servers\/imports/, "operations/import-vm.md"],
  [/^\/servers\/[^/]+\/hardware/, "reference/guest-hardware.md"],
  [/^\/(servers\/[^/]+\/)?snapshots/, "operations/snapshots.md"],
  [/^\/(servers\/[^/]+\/)?backups/, "operations/backups.md"],
  [/^\/networks/, "operations/networks.md"],
  [/^\/servers\/./, "operations/web-ui.md#a-servers-page"],
  [/^\/servers/, "operations/web-ui.md#find-things"],
  [/^\/templates/, "operations/templates.md"],
  [/^\/recycle-bin/, "operations/protect.md#undo-a-delete"],
  [/^\/protection/, "operations/protect.md"],
  [/^\/capacity/, "reference/usage.md#capacity"],
  [/^\/statement/, "reference/usage.md#monthly-statement"],
  [/^\/events/, "operations/events.md"],
  [/^\/(start|keys)/, "operations/first-server.md"],
  [/^\/incident/, "operations/host-failure.md"],
  [/^\/account/, "operations/second-factor.md"],
  [/^\/flavors/, "operations/resize.md"],
  [/^\/(server-groups|aggregates)/, "operations/placement.md"],
  [/^\/images/, "reference/image.md"],
  [/^\/volume-groups/, "reference/volume.md#groups"],
  [/^\/volumes/, "operations/volumes.md"],
  [/^\/(routers|floating-ips)/, "operations/routers.md"],
  [/^\/security-groups/, "operations/security-groups.md"],
  [/^\/load-balancers/, "operations/load-balancers.md"],
  [/^\/hosts\/[^/]+\/disks/, "operations/pools.md#watch-the-disks"],
  [/^\/hosts\/[^/]+\/hardware/, "operations/devices.md"],
  [/^\/hosts\/./, "operations/drain.md"],
  [/^\/hosts/, "operations/install.md#add-a-node-or-a-witness"],
  [/^\/storage/, "operations/pools.md"],
  [/^\/(projects|users|groups)/, "operations/projects.md"],
  [/^\/settings\/certificate/, "operations/api-access.md"],
  [/^\/settings\/keys/, "operations/rotate-keys.md"],
  [/^\/settings\/webhooks/, "operations/events.md"],
  [/^\/settings\/mail/, "operations/mail.md"],
  [/^\/settings\/sso/, "operations/single-sign-on.md"],
  [/^\/settings/, "operations/configure.md"],
];

export function helpFor(pathname: string): string {
  return manualUrl(pages.find(([pattern]) => pattern.test(pathname))?.[1] ?? "operations/web-ui.md");
}
