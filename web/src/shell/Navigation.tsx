// The entries of the sidebar, and the links between the pages of one entry.

import { ChevronRight } from "lucide-react";
import { Link, NavLink, useLocation } from "react-router";
import { useSession } from "../auth/session";
import { areas, mayUse, type Area } from "./areas";

/** Returns the entries that the user may use, each with the pages below it and whether one is shown. */
function useEntries() {
  const session = useSession();
  const path = useLocation().pathname.split("/")[1] ?? "";
  const usable = areas.filter((area) => mayUse(session, area));
  return usable.flatMap(({ icon: Icon, ...entry }) => {
    const below = usable.filter(({ under }) => under === entry.path);
    return Icon
      ? [{ entry, Icon, below, current: [entry, ...below].some((area) => area.path === path) }]
      : [];
  });
}

/** An entry's pages unfold under the mouse. Fingers and the keyboard reach them through RelatedPages. */
export function Navigation({ onNavigate }: { onNavigate: () => void }) {
  return (
    <nav className="entries" aria-label="Main">
      {useEntries().map(({ entry, Icon, below, current }) => (
        <div key={entry.path} className={current ? "entry current" : "entry"}>
          <Link to={`/${entry.path}`} aria-current={current} onClick={onNavigate}>
            <Icon />
            {entry.label}
            {below.length > 0 && <ChevronRight className="entry-more" />}
          </Link>
          {below.length > 0 && (
            <div className="entry-pages">
              <PageLinks pages={below} />
            </div>
          )}
        </div>
      ))}
    </nav>
  );
}

/** The pages of the current entry. The styles hide it above the page of one object. */
export function RelatedPages() {
  const shown = useEntries().find(({ current }) => current);
  if (!shown?.below.length) return null;
  return (
    <nav className="related" aria-label="Related pages">
      <PageLinks pages={[shown.entry, ...shown.below]} />
    </nav>
  );
}

function PageLinks({ pages }: { pages: Area[] }) {
  return pages.map(({ path, label }) => (
    <NavLink key={path} to={`/${path}`} end={!path}>
      {label}
    </NavLink>
  ));
}
