// The first fields of the create form: the name, and what the server starts from.

import { ArchiveRestore, Cloud, Copy, Disc3, HardDrive, LayoutTemplate, Plus } from "lucide-react";
import { Link } from "react-router";
import { useGet } from "../../../api/query";
import type { Schemas } from "../../../api/schemas";
import { CheckField, Loaded, SelectField, TextField } from "../../../components";
import { DialogButton } from "../../../components/objects";
import { nameOf, parseTime } from "../../../format";
import { backupsUrl, isRestorable } from "../../backups/backup";
import { restoreExplanation } from "../../backups/dialogs";
import { useServerNames } from "../../compute/lists";
import { CatalogDialog, UploadDialog } from "../../images/addDialogs";
import { SystemMark } from "../../images/SystemMark";
import { Uploads } from "../../images/uploads";
import { PoolField } from "../../pools/pool";
import { isInstaller, leastDiskOf, optionsOf, volumeOptions } from "../choices";
import { cloneExplanation } from "../snapshotDialogs";
import { SshBlockedAt } from "../SshBlocked";
import { useServerSnapshots } from "../snapshots";
import { Cards } from "./Cards";
import { FromTemplate } from "./FromTemplate";
import { countOf, hasCount, isCopy, isWindows, type Order } from "./order";
import { bind, withEmpty, type PartProps } from "./part";

const intents = [
  { intent: "image", label: "Cloud image", Icon: Cloud, Fields: CloudImage },
  { intent: "iso", label: "ISO installer", Icon: Disc3, Fields: Installer },
  { intent: "template", label: "Template", Icon: LayoutTemplate, Fields: FromTemplate },
  { intent: "clone", label: "Clone", Icon: Copy, Fields: Original },
  { intent: "backup", label: "Backup", Icon: ArchiveRestore, Fields: Backup },
  { intent: "volume", label: "Existing volume", Icon: HardDrive, Fields: BootVolume },
] as const;

export function Source(props: PartProps) {
  const { order, set } = props;
  const Fields = intents.find(({ intent }) => intent === order.intent)?.Fields ?? CloudImage;
  return (
    <>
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
      <div className="server-intents">
        <Cards
          label="Start from"
          cards={intents.map(({ intent, label, Icon }) => ({ value: intent, label, icon: <Icon /> }))}
          value={order.intent}
          onChange={(intent) => set({ intent: intent as Order["intent"] })}
        />
      </div>
      <Fields {...props} />
      {isCopy(order) && <PoolField optional="As the original" {...bind(props, "pool")} />}
    </>
  );
}

function CloudImage({ order, offer, set }: PartProps) {
  const images = offer.images.filter((image) => !isInstaller(image));
  const cards = optionsOf(images).map((option, i) => ({
    ...option,
    icon: <SystemMark origin={images[i]} />,
    detail: `Disk from ${leastDiskOf(images[i])} GiB`,
  }));
  return (
    <Cards label="Image" cards={cards} value={order.image} onChange={(image) => set({ image })}>
      <DialogButton dialog={<CatalogDialog />}>
        <Plus /> Add cloud image
      </DialogButton>
    </Cards>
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
  const uploading = order.iso && !iso ? [{ id: order.iso, name: "Your upload" }] : [];
  const own = iso?.hw_firmware_type?.toLowerCase() === "uefi" ? "As the image says (UEFI)" : "BIOS";
  return (
    <>
      <div className="server-with-button">
        <SelectField
          label="ISO image"
          {...bind(props, "iso")}
          options={withEmpty(
            isos.length ? "Choose…" : "There is none yet",
            optionsOf([...isos, ...uploading]),
          )}
          required
        />
        <DialogButton dialog={<UploadDialog onStart={({ id }) => set({ iso: id })} />}>
          Upload ISO
        </DialogButton>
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
            : "With a drivers CD, the server gets virtio devices. Without one, it gets slower ones that need no drivers."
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
            hint="Such as virtio-win. Load viostor and NetKVM from it when Windows asks for a disk."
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
            hint={cloneExplanation(snapshots.find(({ id }) => id === order.snapshot))}
          />
          {order.original && <SshBlockedAt server={order.original} />}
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
