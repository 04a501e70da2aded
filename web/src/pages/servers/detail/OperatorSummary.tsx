import { Properties, Section } from "../../../components";
import { printable } from "../../../format";
import { describeSize, type Server } from "../server";
import { Graphs } from "./Graphs";

/** The summary for someone who sees this server, but none of the project's networks, images or backups. */
export function OperatorSummary({ server }: { server: Server }) {
  const addresses = Object.values(server.addresses).flatMap((all) => all.map(({ addr }) => addr));
  return (
    <div className="stack server-summary">
      <Graphs server={server} />
      <Section title="Details" boxed>
        <Properties
          items={[
            ["Size", describeSize(server.flavor)],
            ["Addresses", addresses.join(", ")],
            !!server.description && ["Notes", printable(server.description)],
            server.locked && ["Locked", printable(server.locked_reason ?? "Yes")],
          ]}
        />
      </Section>
    </div>
  );
}
