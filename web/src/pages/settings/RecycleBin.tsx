import { api } from "../../api/client";
import { FormDialog, Properties, Section, TextField } from "../../components";
import { DialogButton } from "../../components/objects";
import { keepingTime } from "../servers/keepingTime";
import { useServerOptions } from "../volumes/volume";
import { path } from "./SettingsGroup";

const usualHours = 24;

export function RecycleBinDialog({ seconds }: { seconds: number }) {
  return (
    <FormDialog
      title="Recycle bin"
      submitLabel={seconds ? "Save" : "Turn on"}
      success="Saved the settings."
      onSubmit={async (v) => {
        if (!seconds || v.edited("hours"))
          await api.put(path, { settings: { recycle_bin: `${v.number("hours")}h` } });
      }}
    >
      <p>
        A deleted server is turned off, and keeps its disks, addresses and quota until it is erased. That also
        holds for tools such as Terraform, which cannot delete its network until then.
      </p>
      <TextField
        name="hours"
        label="Keep deleted servers for (hours)"
        type="number"
        min={0}
        max={8760}
        step="any"
        required
        defaultValue={seconds / 3600 || usualHours}
        hint="With 0, they are erased at once, unless the hosts have the setting deferred-delete."
      />
    </FormDialog>
  );
}

export function RecycleBin() {
  const seconds = useServerOptions().data?.recycle_bin_seconds;
  const edit = seconds !== undefined && (
    <DialogButton small aria-label="Edit Recycle bin" dialog={<RecycleBinDialog seconds={seconds} />}>
      Edit
    </DialogButton>
  );
  return (
    <Section
      boxed
      title="Recycle bin"
      description="How long a deleted server can be restored."
      actions={edit}
    >
      <Properties items={[["Kept for", seconds ? keepingTime(seconds) : seconds === 0 && "Off"]]} />
    </Section>
  );
}
