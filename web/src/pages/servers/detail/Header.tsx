// What the header of a server's page shows on every tab.

import { Cpu, Disc3, Globe, HardDrive, MemoryStick, Server as HostIcon, type LucideIcon } from "lucide-react";
import type { ReactNode } from "react";
import { image } from "../../../api/client";
import { poll, useGet } from "../../../api/query";
import { useSession } from "../../../auth/session";
import { plainZone } from "../../../components";
import { bytes, count, MiB, printable } from "../../../format";
import type { Image } from "../../images/image";
import { SystemMark, type Origin } from "../../images/SystemMark";
import { volumesUrl, type Volume } from "../../volumes/volume";
import { HostLink } from "../display";
import type { Server } from "../server";

/** Reads the properties of the image that the server, or else its first volume, was made from. */
export function useOrigin(server: Server): (Origin & Pick<Image, "os_admin_user">) | undefined {
  const { onlyServers } = useSession();
  const once = { every: poll.never };
  const [root] = server["os-extended-volumes:volumes_attached"];
  const own = useGet<Image>(!onlyServers && !!server.image && `${image}/images/${server.image.id}`, once);
  const volume = useGet<{ volume: Volume }>(
    !onlyServers && !server.image && !!root && `${volumesUrl}/${root.id}`,
    once,
  );
  return own.data ?? volume.data?.volume.volume_image_metadata;
}

/** Returns the address that is most likely to reach the server. */
export function bestAddressOf(server: Server) {
  const all = Object.values(server.addresses).flat();
  const floating = all.find((address) => address["OS-EXT-IPS:type"] === "floating");
  return floating ?? all.find(({ addr }) => !addr.includes(":")) ?? all[0];
}

export function ServerMark({ server }: { server: Server }) {
  return <SystemMark origin={useOrigin(server)} />;
}

export function ServerFacts({ server }: { server: Server }) {
  const origin = useOrigin(server);
  const { vcpus, ram, disk } = server.flavor;
  const host = server["OS-EXT-SRV-ATTR:host"];
  const zone = server["OS-EXT-AZ:availability_zone"];
  const address = bestAddressOf(server)?.addr;
  const facts: [string, LucideIcon, ReactNode][] = [
    ["System", Disc3, printable(origin?.name ?? origin?.image_name ?? origin?.os_distro ?? "")],
    ["Address", Globe, address && <span className="server-address">{address}</span>],
    ["CPU", Cpu, count(vcpus, "vCPU")],
    ["Memory", MemoryStick, bytes(ram * MiB)],
    ["Root disk", HardDrive, server.image ? disk > 0 && `${disk} GiB` : "On a volume"],
    host
      ? [
          "Host",
          HostIcon,
          <>
            <HostLink name={host} />
            {zone === plainZone(zone) && (
              <>
                {" "}
                <span className="server-zone">in {printable(zone)}</span>
              </>
            )}
          </>,
        ]
      : ["Zone", HostIcon, zone === plainZone(zone) && printable(zone)],
  ];
  return (
    <dl className="panel server-facts" aria-label="At a glance">
      {facts
        .filter(([, , value]) => value)
        .map(([label, Icon, value]) => (
          <div key={label}>
            <dt>
              <Icon /> {label}
            </dt>
            <dd>{value}</dd>
          </div>
        ))}
    </dl>
  );
}
