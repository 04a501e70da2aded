// A host's address is changed on the host itself, so the UI gives the commands.

import { useState } from "react";
import { CopyBlock, InfoDialog, Notice, TextField } from "../../components";
import { count, nameOf, printable, shellWord } from "../../format";
import { manualUrl } from "../../shell/manual";
import type { Host } from "./nodes";

export function ChangeAddressDialog({ host }: { host: Host }) {
  const [typed, setTyped] = useState("");
  const address = shellWord(printable(typed.trim()) || "ADDRESS");
  return (
    <InfoDialog title={`Change the address of ${nameOf(host)}`} wide>
      {host.ha_protected > 0 && (
        <Notice tone="warn">
          Drain the host first. It stops its {count(host.ha_protected, "HA server")} if it is out of contact
          for longer than its lease.
        </Notice>
      )}
      <TextField label="New IP address" value={typed} onChange={({ target }) => setTyped(target.value)} />
      <p>
        As root on the host, run <code>systemctl stop kilonova</code> and change its address, also where its
        configuration sets <code>bind</code>. Servers without HA keep running. Then start the node once with
        both addresses:
      </p>
      <CopyBlock
        label="Command"
        text={`kilonova node run --bind ${address} --moved-from ${shellWord(host.address)}`}
      />
      <p>
        When the list of hosts shows the new address, press Ctrl-C and run{" "}
        <code>systemctl start kilonova</code>.{" "}
        <a
          href={manualUrl("operations/configure.md#change-a-nodes-address-or-name")}
          target="_blank"
          rel="noreferrer"
        >
          The manual has the details.
        </a>
      </p>
    </InfoDialog>
  );
}
