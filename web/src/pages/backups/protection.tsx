// The protection, deletion and recovery of backups.

import { useState } from "react";
import { api } from "../../api/client";
import { useSession } from "../../auth/session";
import { CheckField, FormDialog, Loaded, TextField, type FormValues } from "../../components";
import { parseTime } from "../../format";
import { backupsUrl, titleOf, useTargets, type Backup } from "./backup";
import { day, fromUnits, inUnits, periodText, suggestedDays } from "./period";

const mostDays = { member: 366, admin: 3660 };

const consequence =
  "Until then nobody, not even an administrator, can delete the backup or its project, or shorten the protection.";

function DaysField({ days }: { days: number }) {
  const { isAdmin } = useSession();
  return (
    <TextField
      label="Days of protection"
      name="protect"
      type="number"
      step="any"
      min={Math.min(days, 0.01)}
      max={Math.max(days, isAdmin ? mostDays.admin : mostDays.member)}
      required
      defaultValue={days}
      hint={consequence}
    />
  );
}

/** Offers protection for new backups. seconds is a schedule's present setting. */
export function ProtectionField({ seconds = 0 }: { seconds?: number }) {
  const [on, setOn] = useState(seconds > 0);
  return (
    <>
      <CheckField
        label="Protect from deletion"
        name="protected"
        checked={on}
        onChange={({ target }) => setOn(target.checked)}
      />
      {on && <DaysField days={inUnits(seconds, day) || suggestedDays} />}
    </>
  );
}

/** Reads a ProtectionField, in seconds. */
export function protectionOf(values: FormValues, old?: number): number {
  return fromUnits(values.number("protect"), day, old);
}

export function ProtectDialog({ backup }: { backup: Backup }) {
  const until = backup.protected_until && parseTime(backup.protected_until);
  const daysLeft = until ? Math.max(0, Math.round((until.getTime() - Date.now()) / 1000 / day)) : 0;
  return (
    <FormDialog
      title={until ? "Extend protection" : "Protect backup"}
      submitLabel="Protect"
      success="The backup is protected."
      onSubmit={(v) =>
        api.post(`${backupsUrl}/${backup.id}/protect`, { protection: { seconds: protectionOf(v) } })
      }
    >
      <p>
        The backup <strong>{titleOf(backup)}</strong> is{" "}
        {until ? `protected until ${until.toLocaleString()}` : "not protected"}. The days count from now.
      </p>
      <DaysField days={daysLeft + suggestedDays} />
    </FormDialog>
  );
}

export function DeleteDialog({ backup }: { backup: Backup }) {
  const targets = useTargets();
  // A target keeps no backup that has failed or is damaged.
  const intact = backup.status !== "error" && !backup.damaged;
  return (
    <FormDialog
      title="Delete backup"
      submitLabel="Delete"
      danger
      disabled={!targets.data}
      success={`Deleted backup ${titleOf(backup)}.`}
      onSubmit={() => api.delete(`${backupsUrl}/${backup.id}`)}
    >
      <p>
        Delete the backup <strong>{titleOf(backup)}</strong>? Other backups do not depend on it.
      </p>
      <Loaded query={targets}>
        {(all) => {
          const kept = intact && all.find(({ id }) => id === backup.target_id)?.keep_deleted_seconds;
          return (
            <p>
              {kept
                ? `You can recover it for ${periodText(kept)}, on the Deleted tab of the Backups page.`
                : "This cannot be undone."}
            </p>
          );
        }}
      </Loaded>
    </FormDialog>
  );
}
