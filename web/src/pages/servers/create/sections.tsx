// The sections of the create form that describe a new server.

import { cluster, compute } from "../../../api/client";
import { poll, useList } from "../../../api/query";
import type { Schemas } from "../../../api/schemas";
import { useSession } from "../../../auth/session";
import {
  CheckField,
  FieldGroup,
  Loaded,
  Notice,
  Section,
  SelectField,
  TextAreaField,
  TextField,
} from "../../../components";
import { DialogButton } from "../../../components/objects";
import { printable } from "../../../format";
import { AddKeyDialog } from "../../compute/KeyPairs";
import { useSecurityGroups } from "../../networks/securityRules";
import { AllowDialog, allowsSsh } from "../../start/accessStep";
import { PoolField } from "../../pools/pool";
import { useVolumeTypeOptions } from "../../volumes/volume";
import { flavorOptions, optionsOf } from "../choices";
import { haKey, isTrue, takesServers } from "../server";
import { SizeFields } from "../size";
import { baseOf, countOf, gatewayOf, hasLocalDisk, imageIdOf, leastDiskOf, makesVolume } from "./order";
import { bind, withEmpty, type PartProps as Props } from "./part";

const storages = [
  { value: "local", label: "A disk that is deleted with the server" },
  { value: "volume", label: "A new volume" },
];

export function Size({ customSizes, ...props }: Props & { customSizes: boolean }) {
  const { order, offer, set } = props;
  const leastDisk = leastDiskOf(offer.images.find(({ id }) => id === imageIdOf(order)));
  return (
    <Section title="Size" boxed>
      <SelectField
        label="Flavor"
        value={order.flavor}
        onChange={({ target }) => set({ flavor: target.value, size: {} })}
        options={withEmpty(
          customSizes ? "None: only the size below" : "Choose…",
          flavorOptions(offer.flavors),
        )}
        required={!customSizes}
      />
      {customSizes && (
        <SizeFields
          base={baseOf(order, offer)}
          typed={order.size}
          onChange={(size) => set({ size })}
          leastDisk={hasLocalDisk(order) ? leastDisk : undefined}
        />
      )}
      {order.intent !== "volume" && (
        <SelectField label="Root disk on" {...bind(props, "storage")} options={storages} />
      )}
      {hasLocalDisk(order) && <PoolField optional="Default" {...bind(props, "pool")} />}
      {makesVolume(order) && <NewVolume {...props} leastDisk={order.intent === "iso" ? 1 : leastDisk} />}
    </Section>
  );
}

function NewVolume({ leastDisk, ...props }: Props & { leastDisk: number }) {
  const blank =
    props.order.intent === "iso" ? "The volume starts empty, and the ISO image is a CD-ROM. " : "";
  return (
    <div className="field-row">
      <TextField
        label="Volume size (GiB)"
        type="number"
        min={leastDisk}
        {...bind(props, "volumeSize")}
        hint={`${blank}The volume is kept when the server is deleted.`}
        required
      />
      <Loaded query={useVolumeTypeOptions()}>
        {(types) => (
          <SelectField
            label="Volume type"
            {...bind(props, "volumeType")}
            options={withEmpty("Default", types)}
          />
        )}
      </Loaded>
    </div>
  );
}

interface CheckListProps extends Props {
  label: string;
  list: "networks" | "securityGroups";
  hint: string;
}

function CheckList({ order, offer, set, label, list, hint }: CheckListProps) {
  const chosen = order[list];
  // Something that was deleted after it was chosen stays listed, so that it can be unchecked.
  const deleted = chosen.filter((id) => !offer[list].some((item) => item.id === id));
  return (
    <FieldGroup label={label}>
      <div className="server-checks">
        {optionsOf([...offer[list], ...deleted.map((id) => ({ id, name: "(deleted)" }))]).map(
          ({ value, label }) => (
            <CheckField
              key={value}
              label={label}
              checked={chosen.includes(value)}
              onChange={({ target }) =>
                set({ [list]: target.checked ? [...chosen, value] : chosen.filter((id) => id !== value) })
              }
            />
          ),
        )}
      </div>
      {chosen.length === 0 && <small className="muted">{hint}</small>}
    </FieldGroup>
  );
}

/** Warns if none of the server's security groups lets SSH in. */
function SshBlocked({ order, offer }: Props) {
  const own = useSecurityGroups(useSession().project.id).data ?? [];
  const chosen = order.securityGroups;
  const groups = own.filter(({ id, name }) => (chosen.length ? chosen.includes(id) : name === "default"));
  const filtered = offer.networks.find(({ id }) => id === order.networks[0])?.port_security_enabled;
  const [first] = groups;
  // The rules of another project's group are not read.
  if (!filtered || order.windows || !first || groups.length < chosen.length || groups.some(allowsSsh))
    return null;
  const allow = (
    <DialogButton small dialog={<AllowDialog group={first} />}>
      Allow SSH and ping
    </DialogButton>
  );
  return (
    <Notice tone="warn" action={allow}>
      No security group of the server lets SSH in from outside.
    </Notice>
  );
}

function FloatingIp({ available, ...props }: Props & { available: boolean }) {
  const { order, offer, set } = props;
  const external = offer.networks.find(({ id }) => id === order.networks[0])?.["router:external"];
  const obstacle =
    (external && "The server is on an external network, and needs none.") ||
    (countOf(order) > 1 && "Add them to the servers afterwards.") ||
    (!gatewayOf(order, offer) && "No router of this project connects its first network to the outside.") ||
    (!available && "The project has used up its quota of floating IPs.");
  return (
    <CheckField
      label="Floating IP"
      checked={order.floating && !obstacle}
      disabled={!!obstacle}
      onChange={({ target }) => set({ floating: target.checked })}
      hint={obstacle || "A new address that reaches the server from outside."}
    />
  );
}

export function Networking({ floatingAvailable, ...props }: Props & { floatingAvailable: boolean }) {
  const connected = props.order.networks.length > 0;
  return (
    <Section title="Network" boxed>
      <div className="columns server-pair">
        <CheckList {...props} label="Networks" list="networks" hint="The server gets no network interface." />
        {connected && (
          <CheckList
            {...props}
            label="Security groups"
            list="securityGroups"
            hint="If you choose none, the default group applies."
          />
        )}
      </div>
      <SshBlocked {...props} />
      {connected && <FloatingIp {...props} available={floatingAvailable} />}
      {connected && countOf(props.order) === 1 && (
        <TextField
          label="Fixed IP"
          {...bind(props, "fixedIp")}
          placeholder="Automatic"
          hint="Optional. Its address on the first network."
        />
      )}
    </Section>
  );
}

export function Access(props: Props) {
  const { keys } = props.offer;
  return (
    <Section title="Access" boxed>
      <div className="server-with-button">
        <SelectField
          label="SSH key"
          {...bind(props, "key")}
          options={withEmpty(
            "None",
            keys.map((name) => ({ value: name, label: printable(name) })),
          )}
        />
        <DialogButton dialog={<AddKeyDialog />}>Add a key</DialogButton>
      </div>
      {!props.order.key && props.order.intent === "image" && (
        <Notice tone="warn">Most cloud images let you log in only with an SSH key.</Notice>
      )}
      <TextAreaField
        label="User data"
        {...bind(props, "userData")}
        placeholder="#cloud-config"
        hint="Optional. A cloud-init configuration or a script for the first boot."
      />
    </Section>
  );
}

export function Placement(props: Props) {
  const { order, offer, set } = props;
  const { isAdmin } = useSession();
  const hosts = useList<Schemas["Node"]>(isAdmin && `${cluster}/nodes`, "nodes").data ?? [];
  const zones = useList<{ zoneName: string }>(`${compute}/os-availability-zone`, "availabilityZoneInfo", {
    every: poll.slow,
  }).data?.map(({ zoneName }) => zoneName);
  const zoneNames = [...new Set([...(zones ?? []), order.zone])].filter(Boolean);
  const byFlavor = isTrue(baseOf(order, offer).extra_specs?.[haKey]);
  const hostOptions = hosts
    .filter((host) => takesServers(host) || host.name === order.host)
    .map(({ name }) => ({ value: name, label: name }));
  return (
    <Section title="Placement and tags" boxed>
      <CheckField
        label="High availability"
        role="switch"
        checked={order.ha}
        disabled={byFlavor}
        onChange={({ target }) => set({ ha: target.checked })}
        hint={
          byFlavor
            ? "The flavor turns this on."
            : "Restarts the server on another host if its host dies. That host keeps a replica of its local disks."
        }
      />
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
    </Section>
  );
}
