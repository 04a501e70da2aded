import { Link } from "react-router";
import { Badge, Notice, type Tone } from "../../components";
import { printable } from "../../format";
import { useSites, type Site } from "./site";
import { standbysPath } from "./standby";

const states: Record<Site["state"], [string, Tone | undefined]> = {
  here: ["This site", "good"],
  elsewhere: ["The other site", undefined],
  split: ["Both sites", "warn"],
  handing_over: ["Handing over", "busy"],
  handed_over: ["Handed over", "warn"],
  activating: ["Activating", "busy"],
};

/** Shows where a project runs. */
export function SiteState({ site }: { site: Site }) {
  const [label, tone] = states[site.state];
  return (
    <span title={site.summary}>
      <Badge tone={tone}>{label}</Badge>
    </span>
  );
}

/** Tells an administrator where a project runs, unless that is here. */
export function SiteNotice({ project }: { project: string }) {
  const site = useSites().data?.find(({ project_id }) => project_id === project);
  if (!site || site.state === "here") return null;
  return (
    <Notice tone="warn">
      {printable(site.summary)} <Link to={standbysPath}>Decide where it runs</Link>
    </Notice>
  );
}
