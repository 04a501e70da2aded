import { useState } from "react";
import { identity } from "../../api/client";
import { poll, useList } from "../../api/query";
import type { Named } from "../../auth/session";
import { Loaded, Status, Table, TextField } from "../../components";
import { byName, lookUp, ObjectLink } from "../../components/objects";
import { count, nameOf, printable } from "../../format";
import { useKnownServers } from "../compute/lists";
import { usePools, type Pool } from "../pools/pool";
import { withName, type Volume } from "../volumes/volume";
import { Attachments } from "../volumes/VolumePage";
import { totalGiB, useAllVolumes } from "./model";

/** Returns the host of a volume in a pool of local disks. Other storage is not on one host. */
function localHost(volume: Volume, pools: Pool[] = []): string {
  const [host = "", pool] = volume["os-vol-host-attr:host"]?.split(/[@#]/) ?? [];
  return host !== "unassigned" && pools.some(({ name, kind }) => name === pool && kind === "dir") ? host : "";
}

export function AllVolumes() {
  const [text, setText] = useState("");
  const projects = useList<Named>(`${identity}/projects`, "projects", { every: poll.slow }).data;
  const servers = useKnownServers(true);
  const pools = usePools().data;
  const hostOf = (v: Volume) => localHost(v, pools);
  const projectOf = (v: Volume) => lookUp(projects, v["os-vol-tenant-attr:tenant_id"]);
  const matches = (v: Volume) =>
    [v.id, v.name, nameOf(projectOf(v)), v.volume_type, v.status, hostOf(v)].some((value) =>
      value?.toLowerCase().includes(text.trim().toLowerCase()),
    );
  return (
    <>
      <div className="row">
        <TextField
          label="Filter"
          type="search"
          hint="By name, project, type, status or host."
          value={text}
          onChange={({ target }) => setText(target.value)}
        />
      </div>
      <Loaded query={useAllVolumes()}>
        {(all) => {
          const volumes = byName(all.map((v) => withName(v, servers)).filter(matches));
          return (
            <>
              <Table
                label="All volumes"
                rows={volumes}
                empty={all.length > 0 ? "No volume matches." : "No project has a volume."}
                columns={[
                  { title: "Name", cell: (v) => <ObjectLink area="volumes" object={v} /> },
                  { title: "Project", cell: (v) => <ObjectLink area="projects" object={projectOf(v)} /> },
                  { title: "Status", optional: true, cell: (v) => <Status value={v.status} /> },
                  { title: "Size", numeric: true, cell: (v) => `${v.size} GiB` },
                  { title: "Type", optional: true, cell: (v) => printable(v.volume_type) },
                  {
                    title: "Host",
                    optional: true,
                    cell: (v) => hostOf(v) || <span className="muted">–</span>,
                  },
                  {
                    title: "Attached to",
                    optional: true,
                    cell: (v) => <Attachments volume={v} servers={servers} />,
                  },
                ]}
              />
              {volumes.length > 0 && (
                <p className="muted">
                  {count(volumes.length, "volume")}, {totalGiB(volumes).toLocaleString("en")} GiB in all
                </p>
              )}
            </>
          );
        }}
      </Loaded>
    </>
  );
}
