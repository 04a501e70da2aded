import { Anchor, Properties, Section } from "../../../components";
import { DialogButton } from "../../../components/objects";
import { bytes, MiB, printable } from "../../../format";
import { MoveDialog } from "../../pools/moves";
import { useWhyNoMove } from "../../pools/pool";
import { ActionButton } from "../actions";
import type { Server } from "../server";
import { Drives } from "./Drives";
import { Certificates } from "./Certificates";
import { Ports } from "./Ports";
import { Settings } from "./Settings";
import { Volumes } from "./Volumes";

export function Hardware({ server }: { server: Server }) {
  const { vcpus, ram, disk, original_name: flavor } = server.flavor;
  const localDisk = disk ? `${disk} GiB` : "As large as its image";
  const noMove = useWhyNoMove();
  const actions = (
    <>
      {server.image && (
        <DialogButton disabled={noMove} dialog={<MoveDialog server={server} disk="root" />}>
          Move root disk
        </DialogButton>
      )}
      <ActionButton server={server} label="Resize" />
    </>
  );
  return (
    <>
      <Section title="Size" boxed actions={actions}>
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
      <Anchor id="nics">
        <Ports server={server} />
      </Anchor>
      <Drives server={server} />
      <Settings server={server} />
      <Certificates server={server} />
    </>
  );
}
