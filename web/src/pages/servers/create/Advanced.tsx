// The fields of the create form whose defaults suit most servers.

import { useState } from "react";
import { cluster, compute } from "../../../api/client";
import { poll, useList } from "../../../api/query";
import type { Schemas } from "../../../api/schemas";
import { useSession } from "../../../auth/session";
import { Loaded, SelectField, TextAreaField, TextField } from "../../../components";
import { printable } from "../../../format";
import { PoolField } from "../../pools/pool";
import { useVolumeTypeOptions } from "../../volumes/volume";
import { leastDiskOf, optionsOf } from "../choices";
import { takesServers } from "../server";
import { countOf, hasLocalDisk, hasVolumeType, imageIdOf, makesVolume, type Order } from "./order";
import { bind, withEmpty, type PartProps as Props } from "./part";
import { CheckList } from "./sections";

const storages = [
  { value: "local", label: "A disk that is deleted with the server" },
  { value: "volume", label: "A new volume" },
];

function hasChoices(o: Order): boolean {
  const texts = [o.pool, o.fixedIp, o.userData, o.zone, o.host, o.serverGroup, o.tags];
  return makesVolume(o) || [...texts, ...o.securityGroups].some(Boolean);
}

/** It opens by itself if it has values from an earlier visit, or one that the browser refuses. */
export function Advanced(props: Props) {
  const [initiallyOpen] = useState(() => hasChoices(props.order));
  const own = props.order.intent !== "template";
  return (
    <details
      className="advanced"
      open={initiallyOpen}
      onInvalid={({ currentTarget }) => (currentTarget.open = true)}
    >
      <summary>
        <strong>Advanced</strong>{" "}
        <span>{own ? "Storage, security groups, placement, tags and user data" : "User data"}</span>
      </summary>
      <div className="stack">
        {own && (
          <>
            <RootDisk {...props} />
            {hasVolumeType(props.order) && <VolumeType {...props} />}
            {props.order.networks.length > 0 && <FiltersAndAddress {...props} />}
            <Placement {...props} />
          </>
        )}
        <TextAreaField
          label="User data"
          {...bind(props, "userData")}
          placeholder="#cloud-config"
          hint="Optional. A cloud-init configuration or a script for the first boot."
        />
      </div>
    </details>
  );
}

function RootDisk(props: Props) {
  const { order, offer } = props;
  if (order.intent === "volume") return null;
  const leastDisk = leastDiskOf(offer.images.find(({ id }) => id === imageIdOf(order)));
  return (
    <>
      <div className="field-row">
        <SelectField label="Root disk on" {...bind(props, "storage")} options={storages} />
        {hasLocalDisk(order) && <PoolField optional="Default" {...bind(props, "pool")} />}
      </div>
      {makesVolume(order) && <NewVolume {...props} leastDisk={order.intent === "iso" ? 1 : leastDisk} />}
    </>
  );
}

function NewVolume({ leastDisk, ...props }: Props & { leastDisk: number }) {
  const blank =
    props.order.intent === "iso" ? "The volume starts empty, and the ISO image is a CD-ROM. " : "";
  return (
    <TextField
      label="Volume size (GiB)"
      type="number"
      min={leastDisk}
      {...bind(props, "volumeSize")}
      hint={`${blank}The volume is kept when the server is deleted.`}
      required
    />
  );
}

function VolumeType(props: Props) {
  return (
    <Loaded query={useVolumeTypeOptions()}>
      {(types) => (
        <SelectField
          label="Volume type"
          {...bind(props, "volumeType")}
          options={withEmpty("Default", types)}
        />
      )}
    </Loaded>
  );
}

function FiltersAndAddress(props: Props) {
  return (
    <div className="columns server-pair">
      <CheckList
        {...props}
        label="Security groups"
        list="securityGroups"
        hint="If you choose none, the default group applies."
      />
      {countOf(props.order) === 1 && (
        <TextField
          label="Fixed IP"
          {...bind(props, "fixedIp")}
          placeholder="Automatic"
          hint="Optional. Its address on the first network."
        />
      )}
    </div>
  );
}

function Placement(props: Props) {
  const { order, offer } = props;
  const { isAdmin } = useSession();
  const hosts = useList<Schemas["Node"]>(isAdmin && `${cluster}/nodes`, "nodes").data ?? [];
  const zones = useList<{ zoneName: string }>(`${compute}/os-availability-zone`, "availabilityZoneInfo", {
    every: poll.slow,
  }).data?.map(({ zoneName }) => zoneName);
  const zoneNames = [...new Set([...(zones ?? []), order.zone])].filter(Boolean);
  const hostOptions = hosts
    .filter((host) => takesServers(host) || host.name === order.host)
    .map(({ name }) => ({ value: name, label: name }));
  return (
    <>
      <div className="field-row">
        {(zoneNames.length > 1 || order.zone) && (
          <SelectField
            label="Availability zone"
            {...bind(props, "zone")}
            options={withEmpty(
              "Any",
              zoneNames.map((name) => ({ value: name, label: printable(name) })),
            )}
          />
        )}
        {isAdmin && (
          <SelectField
            label="Host"
            {...bind(props, "host")}
            options={withEmpty("The best available", hostOptions)}
          />
        )}
        <SelectField
          label="Server group"
          {...bind(props, "serverGroup")}
          options={withEmpty(
            "None",
            optionsOf(offer.serverGroups, (group) => group.policy),
          )}
          hint="Keeps the group's servers on different hosts, or on the same one."
        />
      </div>
      <TextField label="Tags" {...bind(props, "tags")} hint="Optional. Separate tags with commas." />
    </>
  );
}
