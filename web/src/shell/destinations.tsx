// The pages, jobs and parts of the manual that the search offers, and the words that find them.

import { useQuery } from "@tanstack/react-query";
import { useNavigate } from "react-router";
import { readJson, send } from "../api/client";
import { useSession } from "../auth/session";
import { openDialog } from "../components";
import { ShutdownDialog } from "../pages/hosts/Shutdown";
import { areas, mayUse } from "./areas";
import { manualRoot } from "./manual";

export interface Item {
  key: string;
  kind: string;
  label: string;
  detail?: string;
  /** Whether it is an action that the text does not spell out, so that the user must see it first. */
  guessed?: boolean;
  run: () => void;
}

interface Destination {
  label: string;
  to: string | (() => void);
  /** What people may call it, besides its label. */
  words?: string;
  needs?: "admin" | "member";
}

const areaWords: Record<string, string | undefined> = {
  "": "dashboard health problems status",
  capacity: "graphs history trend forecast full load usage month year quota",
  statement: "monthly usage hours billing showback chargeback invoice csv",
  events: "audit log alerts",
  servers: "vms virtual machines instances guests",
  flavors: "sizes",
  "server-groups": "affinity anti-affinity",
  "recycle-bin": "trash deleted undo undelete restore",
  images: "iso cd",
  volumes: "disks",
  backups: "restore",
  networks: "vlan bridge subnet dhcp",
  routers: "nat gateway",
  "floating-ips": "public addresses",
  "security-groups": "firewall rules",
  hosts: "nodes hypervisors maintenance drain reboot updates patch upgrade",
  storage: "pools datastores ceph nfs",
  projects: "tenants quotas permissions roles access members",
  users: "people accounts passwords permissions roles",
  groups: "permissions roles",
  settings: "configuration options",
};

const others: Destination[] = [
  { label: "Create server", to: "/servers/new", words: "new vm template clone", needs: "member" },
  { label: "Import from vSphere", to: "/servers/imports", words: "vmware esxi", needs: "admin" },
  { label: "Backup schedules", to: "/backups/schedules", words: "jobs" },
  { label: "Mail alerts", to: "/settings/mail", words: "email notifications smtp alarms", needs: "admin" },
  { label: "Certificate", to: "/settings/certificate", words: "tls ssl https renew", needs: "admin" },
  { label: "Webhooks", to: "/settings/webhooks", words: "alerts notifications alarms", needs: "admin" },
  { label: "Single sign-on", to: "/settings/sso", words: "sso oidc login", needs: "admin" },
  { label: "LDAP and Active Directory", to: "/settings/ldap", words: "login domain", needs: "admin" },
  { label: "Account", to: "/account", words: "password totp 2fa mfa second factor recovery codes api token" },
  { label: "First steps", to: "/start", words: "setup wizard guide", needs: "member" },
  {
    label: "Choose servers to shut down",
    to: "/servers?status=ACTIVE",
    words: "stop power off",
    needs: "member",
  },
  {
    label: "Shut down the cluster",
    to: () => openDialog(<ShutdownDialog />),
    words: "shutdown power off cut ups",
    needs: "admin",
  },
];

/** Whether each word of the text begins a word of the phrase. */
function covers(phrase: string, text: string): boolean {
  const words = ` ${phrase.toLowerCase()}`;
  return text
    .toLowerCase()
    .split(/\s+/)
    .every((word) => words.includes(` ${word}`));
}

/** Returns the pages and jobs that match, those with the text in their label first. */
export function useDestinations(text = ""): Item[] {
  const session = useSession();
  const { isAdmin, canWrite } = session;
  const navigate = useNavigate();
  const all: Destination[] = [
    ...areas.flatMap(({ label, path, adminOnly }) =>
      label && mayUse(session, { path, adminOnly })
        ? [{ label, to: `/${path}`, words: areaWords[path] }]
        : [],
    ),
    {
      label: "Busiest servers",
      to: `/servers?sort=cpu&descending=true${isAdmin ? "&all_projects=true" : ""}`,
    },
    ...others.filter(({ needs }) => !needs || (needs === "admin" ? isAdmin : canWrite)),
  ];
  const named = all.filter(({ label }) => label.toLowerCase().includes(text.toLowerCase()));
  const related = all.filter((d) => !named.includes(d) && covers(`${d.label} ${d.words ?? ""}`, text));
  return [...named, ...related].map(({ label, to }) =>
    typeof to === "string"
      ? { key: to, kind: "page", label, run: () => void navigate(to) }
      : { key: label, kind: "action", label, guessed: true, run: to },
  );
}

interface Heading {
  title: string;
  page: string;
  link: string;
}

const mostHeadings = 4;

/** Returns the headings of the manual that match. The search also works if they cannot be read. */
export function useManualHeadings(text = ""): Item[] {
  const { data = [] } = useQuery({
    queryKey: ["manual"],
    queryFn: ({ signal }) => send("GET", `${manualRoot}headings.json`, { signal }).then(readJson<Heading[]>),
    staleTime: "static",
  });
  return data
    .filter(({ title }) => text.length > 2 && covers(title, text))
    .sort((a, b) => Number(b.title === b.page) - Number(a.title === a.page))
    .slice(0, mostHeadings)
    .map(({ title, page, link }) => ({
      key: link,
      kind: "manual",
      label: title,
      detail: page === title ? undefined : page,
      run: () => void open(manualRoot + link, "_blank", "noopener"),
    }));
}
