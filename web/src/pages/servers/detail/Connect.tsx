import type { ReactNode } from "react";
import { Link } from "react-router";
import { poll } from "../../../api/query";
import { useSession } from "../../../auth/session";
import { Badge, Properties, Section } from "../../../components";
import { nameOf } from "../../../format";
import { usePorts } from "../../networks/model";
import { loadNetworks, useLoad } from "../choices";
import type { Server } from "../server";
import { SshBlockedAt } from "../SshBlocked";
import { SshCommand } from "../SshCommand";
import { useDnsRow } from "./DnsName";
import { bestAddressOf, useOrigin } from "./Header";

/** Tells whether the server has ports, and all are on unmanaged networks. */
function useUnmanaged(server: Server): boolean {
  const ports = usePorts({ device_id: server.id }).data ?? [];
  const networks = useLoad(["networks"], loadNetworks, poll.slow).data;
  return (
    ports.length > 0 &&
    ports.every((p) => networks?.find(({ id }) => id === p.network_id)?.["kilonova:unmanaged"])
  );
}

/** Tells whether an imported guest is free to keep a static address that the cluster does not know. */
function useMayKeepAddress(server: Server): boolean {
  const ports = usePorts({ device_id: server.id }).data ?? [];
  return (
    "imported_from" in server.metadata &&
    ports.some((p) => !p.port_security_enabled && p.fixed_ips.length > 0)
  );
}

export function Connect({ server }: { server: Server }) {
  const { canWrite } = useSession();
  const origin = useOrigin(server);
  const unmanaged = useUnmanaged(server);
  const mayKeepAddress = useMayKeepAddress(server);
  const dnsRow = useDnsRow(server);
  const networks = Object.entries(server.addresses);
  const best = bestAddressOf(server);
  const floating = best?.["OS-EXT-IPS:type"] === "floating";
  const ports = (
    <Link to={`/servers/${server.id}/hardware#nics`}>{best ? "Add a floating IP" : "Add a NIC"}</Link>
  );
  return (
    <Section title="Connect" boxed actions={canWrite && !floating && !unmanaged && ports}>
      {best ? (
        <>
          {mayKeepAddress && !unmanaged ? (
            <p className="muted">
              The addresses below are only reserved for this imported guest, which may have kept a static one.
              To see the real one, move its NIC to an unmanaged network under{" "}
              <Link to={`/servers/${server.id}/hardware#nics`}>Hardware</Link>.
            </p>
          ) : (
            <>
              <SshCommand address={best.addr} image={origin} hasKey={!!server.key_name} />
              <SshBlockedAt server={server.id} />
            </>
          )}
          <Properties
            items={[
              dnsRow,
              ...networks.map(([name, addresses]): [string, ReactNode] => [
                nameOf({ id: name, name }),
                addresses.map((address) => (
                  <div key={address.addr}>
                    <span className="mono">{address.addr}</span>{" "}
                    {address["OS-EXT-IPS:type"] === "floating" && <Badge>floating</Badge>}
                  </div>
                )),
              ]),
            ]}
          />
        </>
      ) : (
        <p className="muted">
          {unmanaged
            ? "The address appears when the guest gets one from your network, or uses its static one."
            : "The server has no address, so only its console reaches it."}
        </p>
      )}
    </Section>
  );
}
