// The frames that pages are made of.

import type { ReactNode } from "react";
import { Link, NavLink } from "react-router";

interface PageProps {
  title: string;
  /** The list that this page belongs to. */
  parent?: { label: string; to: string };
  /** Shown beside the title. */
  status?: ReactNode;
  description?: ReactNode;
  actions?: ReactNode;
  children: ReactNode;
}

export function Page({ title, parent, status, description, actions, children }: PageProps) {
  return (
    <div className="page">
      <title>{`${title} · Kilonova`}</title>
      <div className="page-head">
        <div>
          {parent && (
            <Link className="parent" to={parent.to}>
              ← {parent.label}
            </Link>
          )}
          <div className="row">
            <h1>{title}</h1>
            {status}
          </div>
          {description && <p className="muted">{description}</p>}
        </div>
        {actions && <div className="row">{actions}</div>}
      </div>
      {children}
    </div>
  );
}

interface SectionProps {
  title: string;
  description?: ReactNode;
  actions?: ReactNode;
  /** Draws a box around the section. Tables have their own. */
  boxed?: boolean;
  children: ReactNode;
}

export function Section({ title, description, actions, boxed, children }: SectionProps) {
  return (
    <section className={boxed ? "section panel" : "section"}>
      <div className="section-head">
        <div>
          <h2>{title}</h2>
          {description && <p className="muted">{description}</p>}
        </div>
        {actions && <div className="row">{actions}</div>}
      </div>
      {children}
    </section>
  );
}

/** Links to the parts of a page. Each has its own absolute path. */
export function Tabs({ label, tabs }: { label: string; tabs: ({ label: string; to: string } | false)[] }) {
  return (
    <nav className="tabs" aria-label={label}>
      {tabs
        .filter((tab) => !!tab)
        .map((tab) => (
          <NavLink key={tab.to} to={tab.to} end>
            {tab.label}
          </NavLink>
        ))}
    </nav>
  );
}
