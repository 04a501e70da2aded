import { cluster } from "../../../api/client";
import { MiB } from "../../../format";
import { UsageGraphs } from "../../usage/UsageGraphs";
import type { Server } from "../server";
import { Slowness } from "./Slowness";

export function Graphs({ server }: { server: Server }) {
  const path = `${cluster}/instances/${server.id}/usage`;
  return (
    <>
      <div className="server-graphs">
        <UsageGraphs path={path} totals={{ memory: server.flavor.ram * MiB }} />
      </div>
      <Slowness server={server} />
    </>
  );
}
