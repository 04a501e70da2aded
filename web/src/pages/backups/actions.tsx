import { useNavigate } from "react-router";
import { api } from "../../api/client";
import { useSession } from "../../auth/session";
import { openDialog, perform, type Actions } from "../../components";
import { confirmAction } from "../../components/objects";
import { parseTime } from "../../format";
import { backupsUrl, isRestorable, isTesting, titleOf, useTargets, type Backup } from "./backup";
import { DeleteDialog, ProtectDialog } from "./protection";

/** Returns a function that lists the actions of a backup, for a user who may change it. */
export function useBackupActions(): (backup: Backup) => Actions {
  const { isAdmin } = useSession();
  const navigate = useNavigate();
  const targets = useTargets().data;
  return (backup) => {
    const url = `${backupsUrl}/${backup.id}`;
    if (backup.status === "deleted") {
      const question = `Purge the backup ${titleOf(backup)}? It can then no longer be recovered.`;
      return [
        isAdmin && confirmAction("Purge", "Purge backup", question, () => api.delete(`${url}?purge=true`)),
      ];
    }
    const until = backup.protected_until && parseTime(backup.protected_until).toLocaleString();
    const unavailable = !isRestorable(backup) && "The backup is not available.";
    const readOnly =
      targets?.find(({ id }) => id === backup.target_id)?.read_only && "Its target is read-only.";
    const adminsCopy = !!backup.copy_of && !isAdmin;
    return [
      backup.kind !== "cluster" && {
        label: "Browse files",
        disabled: unavailable,
        run: () => void navigate(`/backups/${backup.id}/files`),
      },
      {
        label: until ? "Extend protection" : "Protect",
        disabled: readOnly || (adminsCopy && "Only administrators can protect a copy.") || unavailable,
        run: () => openDialog(<ProtectDialog backup={backup} />),
      },
      {
        label: "Verify",
        run: () => perform(() => api.post(`${url}/verify`), "The backup is being verified."),
      },
      isAdmin &&
        backup.kind === "server" && {
          label: "Test restore",
          disabled: unavailable || (isTesting(backup) && "A restore test is under way."),
          run: () =>
            perform(() => api.post(`${url}/test`), "The backup will be booted on an isolated network."),
        },
      {
        label: "Delete",
        danger: true,
        disabled:
          readOnly ||
          (until && `It is protected until ${until}. Nobody can delete it before then.`) ||
          (adminsCopy && "Only administrators can delete a copy."),
        run: () => openDialog(<DeleteDialog backup={backup} />),
      },
    ];
  };
}
