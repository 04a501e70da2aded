import { useState } from "react";
import { api } from "../../api/client";
import type { Schemas } from "../../api/schemas";
import { CheckField, FieldGroup, FormDialog, Notice, TextField } from "../../components";
import { nameOf, printable } from "../../format";
import { startRestore, takePlaceExplanation } from "../backups/dialogs";
import { nodeRoute } from "../hosts/nodes";
import { useIncidents } from "./story";

interface RestoreProps {
  server: Schemas["IncidentServer"];
  backup: Schemas["IncidentBackup"];
}

/** Restores a server whose host is down as a new one, in its place or beside it. */
export function RestoreDialog({ server, backup }: RestoreProps) {
  const name = nameOf(server);
  const incident = useIncidents().data?.find(({ down }) => down.some(({ id }) => id === server.id));
  const isOff = !!incident?.confirmed_off || server.status === "SHUTOFF";
  const toConfirm = !isOff && incident?.host; // Only administrators are told the host.
  const possible = isOff || !!toConfirm;
  const [takePlace, setTakePlace] = useState(possible);
  const restoreInItsPlace = async () => {
    if (toConfirm) await api.post(`${nodeRoute(toConfirm)}/confirm-dead`);
    await startRestore(backup.id, { take_place: true, lost_server: server.id });
  };
  return (
    <FormDialog
      title={`Restore ${name} from its backup`}
      submitLabel="Restore"
      success="The restore has begun. Tasks shows its progress."
      danger={takePlace && !!toConfirm}
      onSubmit={(v) => (takePlace ? restoreInItsPlace() : startRestore(backup.id, { name: v.text("name") }))}
    >
      <FieldGroup label={`A new server with the data of ${new Date(backup.time).toLocaleString()}`}>
        <CheckField
          type="radio"
          name="how"
          label="Take its place"
          checked={takePlace}
          disabled={!possible}
          onChange={() => setTakePlace(true)}
          hint={possible ? takePlaceExplanation : "An administrator must first confirm that its host is off."}
        />
        <CheckField
          type="radio"
          name="how"
          label="With new addresses"
          checked={!takePlace}
          onChange={() => setTakePlace(false)}
          hint="If the host comes back, both servers run. Delete the one that you do not need."
        />
      </FieldGroup>
      {!takePlace && (
        <TextField
          label="Name"
          name="name"
          required
          maxLength={255}
          defaultValue={`${server.name}-restored`}
        />
      )}
      {takePlace && toConfirm && (
        <>
          <Notice tone="warn">
            <strong>Cut the host's power first.</strong> This confirms that it is dead. If it still runs its
            servers, two of them share an address, and HA servers may run twice and corrupt their disks.
          </Notice>
          <CheckField label={`I have made sure that ${printable(toConfirm)} is powered off`} required />
        </>
      )}
    </FormDialog>
  );
}
