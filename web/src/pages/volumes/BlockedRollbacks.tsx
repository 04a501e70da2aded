import { poll } from "../../api/query";
import { Affected, Loaded } from "../../components";
import { nameOf } from "../../format";
import { useServerSnapshots } from "../servers/snapshots";

/** Lists the snapshots of a server that cannot be rolled back to once a volume is detached. */
export function BlockedRollbacks({ server, volume }: { server: string; volume: string }) {
  return (
    <Loaded query={useServerSnapshots(server, poll.slow)}>
      {(all) => (
        <Affected items={all.filter((snapshot) => snapshot.volume_ids?.includes(volume)).map(nameOf)}>
          Until the volume is attached again, the server cannot be rolled back to these snapshots:
        </Affected>
      )}
    </Loaded>
  );
}
