import type { ReactNode } from "react";
import { cluster } from "../../../api/client";
import { useGet } from "../../../api/query";
import type { Schemas } from "../../../api/schemas";
import type { Server } from "../server";

/** Returns the row with the server's name in the cluster's DNS zone, if it has one. */
export function useDnsRow(server: Server): [string, ReactNode] | false {
  const dns = useGet<{ dns: Schemas["ServerDNS"] }>(`${cluster}/instances/${server.id}/dns`).data?.dns;
  return (
    !!dns?.name && [
      "DNS name",
      <>
        <code>{dns.name}</code>
        {dns.addresses.length === 0 && (
          <div className="muted">It resolves once the server has a floating IP.</div>
        )}
      </>,
    ]
  );
}
