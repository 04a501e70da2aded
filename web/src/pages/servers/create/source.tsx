// The first fields of the create form: the name, and what the server starts from.

import { Link } from "react-router";
import { useGet } from "../../../api/query";
import type { Schemas } from "../../../api/schemas";
import { CheckField, FieldGroup, Loaded, SelectField, TextField } from "../../../components";
import { DialogButton } from "../../../components/objects";
import { nameOf, parseTime } from "../../../format";
import { backupsUrl, isRestorable } from "../../backups/backup";
import { restoreExplanation } from "../../backups/dialogs";
import { useServerNames } from "../../compute/lists";
import { CatalogDialog, UploadDialog } from "../../images/addDialogs";
import { Uploads } from "../../images/uploads";
import { PoolField } from "../../pools/pool";
import { isInstaller, optionsOf, volumeOptions } from "../choices";
import { cloneExplanation } from "../snapshotDialogs";
import { useServerSnapshots } from "../snapshots";
import { FromTemplate } from "./FromTemplate";
import { countOf, hasCount, isCopy, isWindows, type Order } from "./order";
import { bind, withEmpty, type PartProps } from "./part";

const intents = [
  { intent: "image", label: "Cloud image", hint: "Ready to boot", Fields: CloudImage },
  { intent: "iso", label: "ISO installer", hint: "Onto an empty disk", Fields: Installer },
  { intent: "template", label: "Template", hint: "A server that you saved", Fields: FromTemplate },
  { intent: "clone", label: "Clone", hint: "A copy of a server", Fields: Original },
  { intent: "backup", label: "Backup", hint: "Restore as a new server", Fields: Backup },
  { intent: "volume", label: "Existing volume", hint: "A disk that you have", Fields: BootVolume },
] as const;

export function Source(props: PartProps) {
  const { order, set } = props;
  const Fields = intents.find(({ intent }) => intent === order.intent)?.Fields ?? CloudImage;
  return (
    <>
      <FieldGroup label="Start from">
        <div className="server-intents">
          {intents.map(({ intent, label, hint }) => (
            <CheckField
              key={intent}
              type="radio"
              name="intent"
              label={label}
              hint={hint}
              checked={order.intent === intent}
              onChange={() => set({ intent })}
            />
          ))}
        </div>
      </FieldGroup>
      <div className={order.intent === "image" ? "columns server-pair" : "stack"}>
        <div className="server-name-count">
          <TextField
            label="Name"
            {...bind(props, "name")}
            hint={countOf(order) > 1 && "The servers get the suffixes -1, -2 and so on."}
            required
            maxLength={250}
            autoFocus
          />
          {hasCount(order) && (
            <TextField label="Count" type="number" min={1} max={1000} required {...bind(props, "count")} />
          )}
        </div>
        <Fields {...props} />
      </div>
      {isCopy(order) && <PoolField optional="As the original" {...bind(props, "pool")} />}
    </>
  );
}

function CloudImage(props: PartProps) {
  const images = props.offer.images.filter((image) => !isInstaller(image));
  return (
    <div className="server-with-button">
      <SelectField
        label="Image"
        {...bind(props, "image")}
        options={withEmpty(images.length ? "Choose…" : "There is none yet", optionsOf(images))}
        required
      />
      <DialogButton dialog={<CatalogDialog />}>Add cloud image</DialogButton>
    </div>
  );
}

const firmwares: { value: Order["firmware"]; label: string }[] = [
  { value: "uefi", label: "UEFI" },
  { value: "secure", label: "UEFI with Secure Boot and a TPM" },
];

function Installer(props: PartProps) {
  const { order, offer, set } = props;
  const isos = offer.images.filter(isInstaller);
  const iso = isos.find(({ id }) => id === order.iso);
  const own = iso?.hw_firmware_type?.toLowerCase() === "uefi" ? "As the image says (UEFI)" : "BIOS";
  return (
    <>
      <div className="server-with-button">
        <SelectField
          label="ISO image"
          {...bind(props, "iso")}
          options={withEmpty(isos.length ? "Choose…" : "There is none yet", optionsOf(isos))}
          required
        />
        <DialogButton dialog={<UploadDialog />}>Upload ISO</DialogButton>
      </div>
      <Uploads />
      <CheckField
        label="It installs Windows"
        checked={order.windows}
        disabled={isWindows(iso)}
        onChange={({ target }) => set({ windows: target.checked })}
        hint={
          isWindows(iso)
            ? "The image says so."
            : "The server gets a SATA disk and an Intel NIC, which need no drivers, and a second CD drive."
        }
      />
      <div className="field-row">
        <SelectField
          label="Firmware"
          {...bind(props, "firmware")}
          options={withEmpty(own, firmwares)}
          hint={order.windows && "Windows 11 needs Secure Boot and a TPM."}
        />
        {order.windows && (
          <SelectField
            label="Drivers CD"
            {...bind(props, "drivers")}
            options={withEmpty("None", optionsOf(isos))}
            hint="Such as virtio-win. Keep this tab open until the server runs."
          />
        )}
        {order.windows && (
          <TextField label="Time zone" {...bind(props, "timeZone")} hint="Choose the same one in Windows." />
        )}
      </div>
    </>
  );
}

function BootVolume(props: PartProps) {
  const { volumes } = props.offer;
  return (
    <SelectField
      label="Volume"
      {...bind(props, "volume")}
      options={withEmpty("Choose…", volumeOptions(volumes))}
      hint={volumes.length === 0 && <Link to="/volumes">Create a volume from an image first.</Link>}
      required
    />
  );
}

function Original(props: PartProps) {
  const { order, set } = props;
  const snapshots = useServerSnapshots(order.original || false).data ?? [];
  return (
    <Loaded query={useServerNames()}>
      {(servers) => (
        <>
          <SelectField
            label="Server to clone"
            value={order.original}
            onChange={({ target }) => set({ original: target.value, snapshot: "" })}
            options={withEmpty(servers.length ? "Choose…" : "The project has no servers", optionsOf(servers))}
            required
          />
          <SelectField
            label="Its state"
            {...bind(props, "snapshot")}
            options={withEmpty("As it is now", optionsOf(snapshots.filter((s) => s.status !== "error")))}
            hint={cloneExplanation}
          />
        </>
      )}
    </Loaded>
  );
}

function Backup(props: PartProps) {
  const { order, set } = props;
  return (
    <Loaded query={useGet<Schemas["Backups"]>(`${backupsUrl}?kind=server`)}>
      {({ backups, next_marker: more }) => {
        const usable = backups.filter(isRestorable);
        const sources = [...new Map(usable.toReversed().map(({ source }) => [source.id, source])).values()];
        const of = (server: string) => usable.filter(({ source }) => source.id === server);
        const label = (b: Schemas["Backup"]) =>
          parseTime(b.created).toLocaleString() + (b.name && ` (${nameOf(b)})`) + (b.copy_of && ", copy");
        return (
          <>
            <SelectField
              label="Saved server"
              value={order.saved}
              onChange={({ target }) => set({ saved: target.value, backup: of(target.value)[0]?.id ?? "" })}
              options={withEmpty(sources.length ? "Choose…" : "No server has a backup", optionsOf(sources))}
              hint={more && <Link to="/backups">Older backups are on the Backups page.</Link>}
              required
            />
            <SelectField
              label="Its backup"
              {...bind(props, "backup")}
              options={withEmpty(
                "Choose…",
                of(order.saved).map((b) => ({ value: b.id, label: label(b) })),
              )}
              hint={restoreExplanation}
              required
            />
          </>
        );
      }}
    </Loaded>
  );
}
