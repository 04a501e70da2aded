// The frames that pages are made of.

import { useEffect, useRef, type ReactNode } from "react";
import { Link, NavLink, useLocation } from "react-router";

const anchorHoldMs = 10_000;

interface PageProps {
  title: string;
  /** The list that this page belongs to. */
  parent?: { label: string; to: string };
  /** Shown beside the title. */
  status?: ReactNode;
  /** Shown before the title. */
  icon?: ReactNode;
  description?: ReactNode;
  actions?: ReactNode;
  children: ReactNode;
}

export function Page({ title, parent, status, icon, description, actions, children }: PageProps) {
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
          <div className="page-title">
            {icon}
            <div className="row">
              <h1>{title}</h1>
              {status}
            </div>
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

interface Tab {
  label: string;
  /** An absolute path. */
  to: string;
  /** Further paths that the tab shows. */
  others?: string[];
}

/** Links to the parts of a page. */
export function Tabs({ label, tabs }: { label: string; tabs: (Tab | false)[] }) {
  const { pathname } = useLocation();
  return (
    <nav className="tabs" aria-label={label}>
      {tabs
        .filter((tab) => !!tab)
        .map((tab) => (
          <NavLink key={tab.to} to={tab.others?.includes(pathname) ? pathname : tab.to} end>
            {tab.label}
          </NavLink>
        ))}
    </nav>
  );
}

/** A part of a page that a link's fragment names. It stays in view while the page loads, until the user acts. */
export function Anchor({ id, children }: { id: string; children: ReactNode }) {
  const part = useRef<HTMLDivElement>(null);
  const wanted = useLocation().hash === `#${id}`;
  useEffect(() => {
    if (!wanted) return;
    const growth = new ResizeObserver(() => part.current?.scrollIntoView());
    growth.observe(document.body);
    const stop = () => growth.disconnect();
    const timer = setTimeout(stop, anchorHoldMs);
    const inputs = ["wheel", "pointerdown", "keydown"];
    for (const input of inputs) addEventListener(input, stop);
    return () => {
      stop();
      clearTimeout(timer);
      for (const input of inputs) removeEventListener(input, stop);
    };
  }, [wanted]);
  return (
    <div ref={part} className="stack anchor">
      {children}
    </div>
  );
}
