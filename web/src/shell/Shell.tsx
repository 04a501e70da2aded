// The frame around every page behind the login.

import { Menu as MenuIcon } from "lucide-react";
import { useEffect, useRef, useState } from "react";
import { Link, Navigate, Route, Routes, useLocation, useNavigate } from "react-router";
import { identity } from "../api/client";
import { poll, useList } from "../api/query";
import { switchProject } from "../auth/login";
import { logout, useSession, type Named } from "../auth/session";
import { Button, DialogHost, Menu, Notice, Page, perform, Toasts } from "../components";
import { nameOf } from "../format";
import { ShutdownBanner } from "../pages/hosts/Shutdown";
import { IncidentBanner } from "../pages/incident/story";
import { areas, mayUse } from "./areas";
import { Connection } from "./Connection";
import { ErrorBoundary } from "./ErrorBoundary";
import { helpFor, manualUrl } from "./manual";
import { Navigation, RelatedPages } from "./Navigation";
import { SearchButton, SearchDialog } from "./Search";
import { ServerTree } from "./ServerTree";
import { TaskPanel } from "./Tasks";
import { applyTheme } from "./theme";

const preloadAfterMs = 1000;

export function Shell() {
  const session = useSession();
  const { isAdmin, onlyServers } = session;
  const { pathname } = useLocation();
  const [navigationOpen, setNavigationOpen] = useState(false);
  const main = useRef<HTMLElement>(null);
  useEffect(() => void scrollTo(0, 0), [pathname]);
  useEffect(() => {
    const pages = areas.filter((area) => isAdmin || !area.adminOnly).map((area) => area.page);
    SearchDialog.preload();
    const timer = setTimeout(() => pages.forEach((page) => page.preload()), preloadAfterMs);
    return () => clearTimeout(timer);
  }, [isAdmin]);
  return (
    <div className="shell">
      <button className="skip button primary" onClick={() => main.current?.focus()}>
        Skip to the content
      </button>
      <header className="top">
        <span className="narrow-only">
          <Button
            aria-label="Menu"
            aria-expanded={navigationOpen}
            onClick={() => setNavigationOpen(!navigationOpen)}
          >
            <MenuIcon />
          </Button>
        </span>
        <Link to="/" className="brand" aria-label="Kilonova">
          <img src="/ui/icon.svg" alt="" /> <span>Kilonova</span>
        </Link>
        <ProjectSwitch />
        <SearchButton />
        <TaskPanel />
        <a className="button quiet help" href={helpFor(pathname)} target="_blank">
          Help
        </a>
        <UserMenu />
      </header>
      <div className={navigationOpen ? "side open" : "side"}>
        <Navigation onNavigate={() => setNavigationOpen(false)} />
        <div className="narrow-only side-help">
          <a className="button" href={helpFor(pathname)} target="_blank">
            Help
          </a>
        </div>
        <ServerTree onNavigate={() => setNavigationOpen(false)} />
      </div>
      <RelatedPages />
      <main ref={main} tabIndex={-1}>
        <Connection />
        <IncidentBanner />
        {pathname !== "/hosts" && <ShutdownBanner />}
        <ErrorBoundary resetKey={pathname}>
          <Routes>
            {areas.map(({ path, adminOnly, page: Content }) => (
              <Route
                key={path}
                path={path ? `${path}/*` : "/"}
                element={
                  onlyServers && !mayUse(session, { path }) ? (
                    <Navigate to="/servers" replace />
                  ) : adminOnly && !isAdmin ? (
                    <AdminOnly />
                  ) : (
                    <Content />
                  )
                }
              />
            ))}
            <Route path="*" element={<NotFound />} />
          </Routes>
          <DialogHost />
        </ErrorBoundary>
      </main>
      <Toasts />
    </div>
  );
}

function ProjectSwitch() {
  const { project } = useSession();
  const navigate = useNavigate();
  const { pathname } = useLocation();
  const projects = useList<Named>(`${identity}/auth/projects?enter`, "projects", { every: poll.slow })
    .data ?? [project];
  const change = async (id: string) => {
    // A detail page shows an object of the project that the user is leaving.
    await navigate(`/${pathname.split("/")[1] ?? ""}`);
    await switchProject(id);
  };
  return (
    <label className="project">
      <span className="eyebrow">Project</span>
      <select
        aria-label="Project"
        value={project.id}
        onChange={({ target: { value } }) => perform(() => change(value))}
      >
        {projects.map((p) => (
          <option key={p.id} value={p.id}>
            {nameOf(p)}
          </option>
        ))}
      </select>
    </label>
  );
}

function UserMenu() {
  const { user, canWrite } = useSession();
  const navigate = useNavigate();
  return (
    <Menu
      label="Account"
      actions={[
        { label: "Account", run: () => void navigate("/account") },
        canWrite && { label: "First steps", run: () => void navigate("/start") },
        { label: "Manual", run: () => void open(manualUrl(), "_blank", "noopener") },
        { label: "Light theme", run: () => applyTheme("light") },
        { label: "Dark theme", run: () => applyTheme("dark") },
        { label: "System theme", run: () => applyTheme("system") },
        { label: "Log out", run: () => perform(async () => logout()) },
      ]}
    >
      <span className="clip">{nameOf(user)}</span>
    </Menu>
  );
}

function AdminOnly() {
  return (
    <Page title="Administrators only">
      <Notice>This page needs the admin role, which you do not have in this project.</Notice>
    </Page>
  );
}

function NotFound() {
  return (
    <Page title="Page not found">
      <p>
        There is no page at this address. <Link to="/">Go to the overview.</Link>
      </p>
    </Page>
  );
}
