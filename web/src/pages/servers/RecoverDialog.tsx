// Lists the surviving copies of a server's disks, and starts the server from one or discards one.

import { api, cluster } from "../../api/client";
import { useGet } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import { CheckField, FieldGroup, Loaded, Message, Notice } from "../../components";
import { count, printable } from "../../format";
import { ActionDialog } from "./dialogs";
import type { Server } from "./server";

type Named = Pick<Server, "id" | "name">;
type Copy = Schemas["DiskCopy"];

const instancePath = (server: Named) => `${cluster}/instances/${encodeURIComponent(server.id)}`;
const unusable = ["incomplete", "unavailable"];
const isKept = ({ id }: Copy) => id !== "primary" && id !== "replica";

function label(copy: Copy): string {
  const name = isKept(copy) ? `Copy ${copy.id}` : copy.id === "primary" ? "Its own disks" : "The replica";
  return `${name} on ${copy.node}${copy.node_up ? "" : " (down)"}: ${copy.state}`;
}

function describe({ consistent_at: time, note, missing_volumes: missing }: Copy): string {
  const parts = [
    time && `Last consistent at ${new Date(time).toLocaleString()}`,
    note && printable(note),
    missing && `A recovery detaches ${count(missing.length, "volume")} that it lacks`,
  ];
  return parts.filter(Boolean).join(" · ");
}

function Copies({ server, allowed }: { server: Named; allowed: (copy: Copy) => boolean }) {
  return (
    <Loaded query={useGet<Schemas["DiskCopies"]>(`${instancePath(server)}/copies`)}>
      {({ copies, set_aside: setAside = [], recovering, fault }) => (
        <FieldGroup label="Copy">
          {[...copies, ...setAside].map((copy) => (
            <CheckField
              key={copy.id}
              type="radio"
              name="copy"
              required
              value={copy.id}
              label={label(copy)}
              hint={describe(copy) && <Message text={describe(copy)} />}
              disabled={!allowed(copy)}
            />
          ))}
          {recovering && <Notice>Copy {recovering} is being checked.</Notice>}
          {fault && (
            <Notice tone="warn">
              The last recovery failed: <Message text={printable(fault)} />
            </Notice>
          )}
        </FieldGroup>
      )}
    </Loaded>
  );
}

export function RecoverDialog({ server }: { server: Named }) {
  return (
    <ActionDialog
      server={server}
      verb="Recover"
      danger
      onSubmit={(v) => api.post(`${instancePath(server)}/recover`, { copy: v.text("copy") })}
      fields={<Copies server={server} allowed={(copy) => copy.node_up && !unusable.includes(copy.state)} />}
    >
      Starts the server from the copy that you choose. Copies that may have other data are kept until you
      discard them. If the server’s host is down, make sure that it is powered off.
    </ActionDialog>
  );
}

export function DiscardCopyDialog({ server }: { server: Server }) {
  return (
    <ActionDialog
      server={server}
      verb="Discard copy"
      danger
      onSubmit={(v) => api.delete(`${instancePath(server)}/copies/${encodeURIComponent(v.text("copy"))}`)}
      fields={<Copies server={server} allowed={isKept} />}
    >
      Deletes a kept copy of the server’s disks. Data that only this copy has is lost.
    </ActionDialog>
  );
}
