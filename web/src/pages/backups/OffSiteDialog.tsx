import { api, cluster } from "../../api/client";
import type { Reply } from "../../api/schemas";
import { FormDialog, toast, type FormValues } from "../../components";
import { LocationFields, locationOf } from "./targetDialogs";

async function setUp(v: FormValues) {
  const protect = {
    off_site: true,
    ...locationOf(v),
    time_zone: Intl.DateTimeFormat().resolvedOptions().timeZone,
  };
  const { plan } = await api.post<Reply<"postProtect">>(`${cluster}/protect`, { protect });
  toast(plan.warning ?? plan.steps.at(-1)?.text ?? "", plan.warning ? "bad" : "good");
}

/** The cluster adds the second target and its schedule in one request. */
export function OffSiteDialog() {
  return (
    <FormDialog title="Set up an off-site copy" submitLabel="Set up" onSubmit={setUp}>
      <p>
        This adds a second target with the recovery key of the first, creates a schedule that copies the
        backups there every night, and starts the first copies. Choose an empty location that shares no disk
        or file server with the first target.
      </p>
      <LocationFields />
    </FormDialog>
  );
}
