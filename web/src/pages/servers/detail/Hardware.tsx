import { Properties, Section } from "../../../components";
import { bytes, MiB, printable } from "../../../format";
import { ActionButton } from "../actions";
import type { Server } from "../server";
import { Drives } from "./Drives";
import { Volumes } from "./Volumes";

export function Hardware({ server }: { server: Server }) {
  const { vcpus, ram, disk, original_name: flavor } = server.flavor;
  const localDisk = disk ? `${disk} GiB` : "As large as its image";
  return (
    <>
      <Section title="Size" boxed actions={<ActionButton server={server} label="Resize" />}>
        <Properties
          items={[
            ["vCPUs", vcpus],
            ["Memory", bytes(ram * MiB)],
            ["Root disk", server.image ? localDisk : "A volume"],
            ["Flavor", printable(flavor)],
          ]}
        />
      </Section>
      <Volumes server={server} />
      <Drives server={server} />
    </>
  );
}
