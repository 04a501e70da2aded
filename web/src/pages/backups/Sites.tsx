// The projects that have a second site, and the ways to move them.

import { Badge, Loaded, Message, openDialog, Section, Table, type Actions } from "../../components";
import { DialogButton } from "../../components/objects";
import { count, nameOf, printable } from "../../format";
import { useSites, type Site } from "./site";
import { SiteState } from "./SiteState";
import { projectOf } from "./standby";
import { CodeDialog, FollowDialog, HandOverDialog, ReclaimDialog } from "./switchDialogs";

function actionsOf(site: Site): Actions {
  const open = ["checking", "stopping", "saving", "complete"].includes(site.handover?.status ?? "");
  const keptOff = site.kept_off.length > 0;
  return [
    open && { label: "Show the code", run: () => openDialog(<CodeDialog project={site.project_id} />) },
    !open &&
      (keptOff || site.state === "here" || site.state === "split") &&
      site.state !== "elsewhere" && {
        label: "Hand over",
        run: () => openDialog(<HandOverDialog project={projectOf(site)} />),
      },
    keptOff &&
      (site.state === "elsewhere" || site.state === "split") && {
        label: "Make it the standby",
        run: () => openDialog(<FollowDialog site={site} />),
      },
    (keptOff || open) && {
      label: "Reclaim",
      danger: true,
      run: () => openDialog(<ReclaimDialog site={site} />),
    },
  ];
}

function Runs({ site }: { site: Site }) {
  return (
    <>
      <SiteState site={site} /> {site.forked && <Badge tone="bad">Taken over</Badge>}
      <div className="muted">
        {printable(site.summary)} {site.forked && "Both sites have written, and both keep their data."}
      </div>
      {site.handover?.fault && (
        <div className="muted">
          The last handover has a fault. <Message text={printable(site.handover.fault)} />
        </div>
      )}
    </>
  );
}

export function Sites() {
  return (
    <Section
      title="Where projects run"
      actions={<DialogButton dialog={<HandOverDialog />}>Hand a project over</DialogButton>}
    >
      <Loaded query={useSites()}>
        {(sites) => (
          <Table
            label="Where projects run"
            rows={sites.map((site) => ({ ...site, ...projectOf(site) }))}
            empty="To switch a project to the site with its standby, hand it over here first."
            actions={actionsOf}
            columns={[
              { title: "Project", cell: nameOf },
              { title: "Runs at", cell: (site) => <Runs site={site} /> },
              {
                title: "Kept off here",
                cell: ({ kept_off }) => kept_off.length > 0 && count(kept_off.length, "server"),
              },
            ]}
          />
        )}
      </Loaded>
    </Section>
  );
}
