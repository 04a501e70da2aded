import { cluster } from "../api/client";
import { useWatchedOutage, type Quorum } from "../api/outage";
import { poll, useList } from "../api/query";
import type { Schemas } from "../api/schemas";
import { useSession } from "../auth/session";
import { Notice } from "../components";
import { QuorumAdvice } from "../components/QuorumAdvice";
import { count, printable } from "../format";

function pageOn({ address }: { address: string }): URL {
  const host = address.includes(":") ? `[${address}]` : address;
  const url = new URL(`https://${host}:8774`);
  url.pathname = location.pathname;
  return url;
}

/** Says when this node is unreachable or has no quorum, and what an administrator can do then. */
export function Connection() {
  const { isAdmin } = useSession();
  const nodes =
    useList<Schemas["Node"]>(isAdmin && `${cluster}/nodes`, "nodes", { every: poll.slow }).data ?? [];
  const outage = useWatchedOutage();
  if (!outage) return null;
  const { message, noQuorum, quorum } = outage;
  const usable = noQuorum
    ? (quorum?.hosts.filter((host) => host.answers && host.name !== quorum.node) ?? [])
    : nodes;
  const others = usable.filter((node) => pageOn(node).host !== location.host).slice(0, 5);
  return (
    <div className="connection">
      <Notice tone="bad">
        <strong>{message}</strong> What you see may be out of date. The page keeps trying.
        {quorum && <MissingHosts quorum={quorum} />}
        {noQuorum && isAdmin && <QuorumAdvice />}
        {others.length > 0 && (
          <div className="row">
            Open another node:
            {others.map((node) => (
              <a key={node.id} href={pageOn(node).href}>
                {node.name}
              </a>
            ))}
          </div>
        )}
      </Notice>
    </div>
  );
}

function MissingHosts({ quorum: { hosts, needed, node } }: { quorum: Quorum }) {
  const voters = hosts.filter((host) => host.voter);
  const missing = voters.filter((host) => !host.answers);
  const others = hosts.filter((host) => !host.voter && !host.answers).length;
  if (missing.length === 0) return <p>No voter is known to be down yet.</p>;
  return (
    <p>
      <strong>
        Missing: {missing.map((host) => `${printable(host.name)} (${host.address})`).join(", ")}
        {others > 0 && `, and ${count(others, "host")} without a vote`}.
      </strong>{" "}
      A quorum needs {needed} of the {voters.length} voters. If only {printable(node)} is cut off, use another
      host's address.
    </p>
  );
}
