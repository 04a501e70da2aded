import { useState } from "react";
import { poll } from "../../api/query";
import { CheckField, FormDialog, Loaded, SelectField, useDryRun } from "../../components";
import { together } from "../../components/objects";
import { nameOf } from "../../format";
import { useServerOptions } from "../volumes/volume";
import { flavorOptions, loadFlavors, useLoad } from "./choices";
import { requested } from "./dialogs";
import {
  act,
  actionOn,
  describeSize,
  hotAddKey,
  isTrue,
  lacks,
  type FlavorSize,
  type Server,
} from "./server";
import { flavorRefOf, sameSize, SizeFields, sizeOf, type TypedSize } from "./size";

/** The memory in MiB from which a server can grow while it runs, unless its metadata says otherwise. */
const hotAddMemory = 2048;

/** Returns why a running server cannot take the size without a restart. The dry run knows further reasons. */
function whyNotLive(server: Server, size: FlavorSize): string | undefined {
  const now = server.flavor;
  if (lacks(server, "live-resize")) return "Its hypervisor cannot resize a running server.";
  if (size.vcpus < now.vcpus || size.ram < now.ram) return "A running guest cannot give up vCPUs or memory.";
  const asked = server.metadata[hotAddKey] ?? now.extra_specs?.[hotAddKey];
  const hotAdd = asked ? isTrue(asked) : now.ram >= hotAddMemory;
  if (!hotAdd && (size.vcpus > now.vcpus || size.ram > now.ram))
    return "This server cannot get vCPUs or memory while it runs.";
}

export function ResizeDialog({ server }: { server: Server }) {
  const query = together(useLoad(["flavors"], loadFlavors, poll.never), useServerOptions());
  const [flavorId, setFlavorId] = useState("");
  const [typed, setTyped] = useState<TypedSize>({});
  const [wantsLive, setWantsLive] = useState(true);
  const now = server.flavor;
  const flavor = query.data?.[0].find(({ id }) => id === flavorId);
  const size = sizeOf(flavor ?? now, typed);
  const running = server["OS-EXT-STS:vm_state"] === "active";
  const unchanged = !flavor && sameSize(size, now);
  const resize = { flavorRef: flavorRefOf(size, flavor) };
  const tried = useDryRun(running && !unchanged && actionOn(server, { liveResize: resize }));
  const obstacle = whyNotLive(server, size) ?? tried.refusal;
  const live = running && wantsLive && !obstacle;
  const { refusal } = useDryRun(!live && !unchanged && actionOn(server, { resize }));
  return (
    <FormDialog
      title={`Resize: ${nameOf(server)}`}
      submitLabel={running && !live ? "Resize and restart" : "Resize"}
      success={requested("Resize", server)}
      disabled={unchanged || refusal}
      onSubmit={() => act(server, { [live ? "liveResize" : "resize"]: resize })}
    >
      <p>
        It has {describeSize(now)}.{!server.image && " To grow its boot volume, extend it under Hardware."}
      </p>
      <Loaded query={query}>
        {([flavors, { custom_sizes: custom }]) => (
          <>
            {custom && (
              <SizeFields
                base={flavor ?? now}
                typed={typed}
                onChange={setTyped}
                leastDisk={server.image ? now.disk : undefined}
              />
            )}
            <SelectField
              label="New flavor"
              value={flavorId}
              onChange={({ target }) => {
                setFlavorId(target.value);
                setTyped({});
              }}
              options={[
                { value: "", label: custom ? "None: only change the size" : "Choose…" },
                // A local disk cannot shrink.
                ...flavorOptions(
                  flavors.filter(
                    (f) => f.name !== now.original_name && (!server.image || f.disk >= now.disk),
                  ),
                ),
              ]}
              hint={!custom && "To type any size, ask an administrator to allow custom sizes."}
            />
          </>
        )}
      </Loaded>
      {running && (
        <CheckField
          label="Without a restart"
          checked={live}
          disabled={!!obstacle}
          onChange={({ target }) => setWantsLive(target.checked)}
          hint={
            obstacle ??
            "The guest agent brings the new vCPUs and memory online. Grow the file system yourself."
          }
        />
      )}
      {!live && (
        <p className="muted">
          The server may move to another host. Afterwards you confirm or revert the resize.
        </p>
      )}
    </FormDialog>
  );
}
