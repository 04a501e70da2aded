import type { Quorum } from "../../api/outage";
import { Badge, Table } from "../../components";
import { printable } from "../../format";

/** Lists the hosts as a node without a quorum sees them. */
export function QuorumHosts({ quorum }: { quorum: Quorum }) {
  return (
    <Table
      label="Hosts"
      rows={quorum.hosts}
      empty="There are no hosts."
      columns={[
        { title: "Name", cell: (host) => printable(host.name) },
        {
          title: "State",
          cell: (host) =>
            host.answers ? <Badge tone="warn">answers</Badge> : <Badge tone="bad">missing</Badge>,
        },
        { title: "Role", optional: true, cell: (host) => (host.voter ? "voter" : "no vote") },
        { title: "Address", cell: (host) => <code>{host.address}</code> },
      ]}
    />
  );
}
