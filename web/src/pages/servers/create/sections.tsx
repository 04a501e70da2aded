// The sections of the create form.

import { Link } from "react-router";
import {
  CheckField,
  FieldGroup,
  Notice,
  Section,
  SelectField,
  TextAreaField,
  TextField,
  type Option,
} from "../../../components";
import { printable } from "../../../format";
import { flavorOptions, optionsOf, volumeOptions, type Network } from "../choices";
import { haKey, isTrue, replicasKey } from "../server";
import { canHaveFloatingIp, countOf, installerOf, type Catalog, type Order } from "./order";

interface Props {
  order: Order;
  offer: Catalog;
  set: (change: Partial<Order>) => void;
}

type KeysOf<Value> = { [K in keyof Order]: Order[K] extends Value ? K : never }[keyof Order];

/** Returns the properties that connect a control to one value of the order. */
function bind({ order, set }: Props, key: KeysOf<string>) {
  return {
    value: order[key],
    onChange: (event: { target: { value: string } }) => set({ [key]: event.target.value }),
  };
}

function withEmpty(label: string, options: Option[]): Option[] {
  return [{ value: "", label }, ...options];
}

const sources: [Order["source"], string][] = [
  ["image", "An image, on the host's local disk"],
  ["new-volume", "An image, copied to a new volume"],
  ["volume", "An existing volume"],
];

export function Basics(props: Props) {
  const { order, offer, set } = props;
  const fromVolume = order.source === "volume";
  return (
    <Section title="Server" boxed>
      <div className="server-name-count">
        <TextField
          label="Name"
          {...bind(props, "name")}
          hint={countOf(order) > 1 && "The servers get the suffixes -1, -2 and so on."}
          required
          maxLength={250}
          autoFocus
        />
        {!fromVolume && (
          <TextField label="Count" type="number" min={1} max={1000} required {...bind(props, "count")} />
        )}
      </div>
      <FieldGroup label="Boot from">
        {sources.map(([source, label]) => (
          <CheckField
            key={source}
            type="radio"
            name="source"
            label={label}
            checked={order.source === source}
            onChange={() => set({ source })}
          />
        ))}
      </FieldGroup>
      {fromVolume ? (
        <SelectField
          label="Volume"
          {...bind(props, "volume")}
          options={withEmpty("Choose…", volumeOptions(offer.volumes))}
          hint={offer.volumes.length === 0 && <Link to="/volumes">Create a volume from an image first.</Link>}
          required
        />
      ) : (
        <SelectField
          label="Image"
          {...bind(props, "image")}
          options={withEmpty("Choose…", optionsOf(offer.images))}
          required
        />
      )}
      {order.source === "new-volume" && (
        <TextField
          label="Volume size (GiB)"
          type="number"
          min={1}
          {...bind(props, "volumeSize")}
          hint={
            installerOf(order, offer.images)
              ? "The volume starts empty, and the ISO image is a CD-ROM. The volume is kept when the server is deleted."
              : "The volume is kept when the server is deleted."
          }
          required
        />
      )}
      <SelectField
        label="Flavor"
        {...bind(props, "flavor")}
        options={withEmpty("Choose…", flavorOptions(offer.flavors))}
        required
      />
    </Section>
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

export function Networking({ external, ...props }: Props & { external: Network[] }) {
  return (
    <Section title="Network" boxed>
      <div className="columns server-pair">
        <CheckList {...props} label="Networks" list="networks" hint="The server gets no network interface." />
        {props.order.networks.length > 0 && (
          <CheckList
            {...props}
            label="Security groups"
            list="securityGroups"
            hint="If you choose none, the default group applies."
          />
        )}
      </div>
      {external.length > 0 && canHaveFloatingIp(props.order) && (
        <SelectField
          label="Floating IP"
          {...bind(props, "floatingNetwork")}
          options={withEmpty(
            "None",
            optionsOf(external).map((o) => ({ ...o, label: `A new address from ${o.label}` })),
          )}
          hint="Makes the server reachable from outside. Its first network needs a router."
        />
      )}
    </Section>
  );
}

export function Access(props: Props) {
  const { keys } = props.offer;
  return (
    <Section title="Access" boxed>
      <SelectField
        label="SSH key"
        {...bind(props, "key")}
        options={withEmpty(
          "None",
          keys.map((name) => ({ value: name, label: printable(name) })),
        )}
        hint={
          keys.length === 0 && (
            <>
              Most cloud images let you log in only with a key. <Link to="/keys">Add an SSH key.</Link>
            </>
          )
        }
      />
      <TextAreaField
        label="User data"
        {...bind(props, "userData")}
        placeholder="#cloud-config"
        hint="Optional. A cloud-init configuration or a script for the first boot."
      />
    </Section>
  );
}

export function Availability(props: Props) {
  const { order, offer, set } = props;
  const specs = offer.flavors.find(({ id }) => id === order.flavor)?.extra_specs;
  const flavorHa = isTrue(specs?.[haKey]);
  const flavorReplica = specs?.[replicasKey] === "2";
  const byFlavor = "The flavor turns this on.";
  return (
    <Section title="Availability" boxed>
      <CheckField
        label="High availability"
        role="switch"
        checked={order.ha || flavorHa}
        disabled={flavorHa}
        onChange={({ target }) => set({ ha: target.checked })}
        hint={flavorHa ? byFlavor : "Restart the server on another host if its host dies."}
      />
      <CheckField
        label="Disk replica"
        role="switch"
        checked={order.replica || flavorReplica}
        disabled={flavorReplica}
        onChange={({ target }) => set({ replica: target.checked })}
        hint={flavorReplica ? byFlavor : "Keep a synchronous copy of its disks on a second host."}
      />
      {(order.ha || flavorHa) && !order.replica && !flavorReplica && (
        <Notice tone="warn">
          Without a disk replica, a server can fail over only if it boots from a shared volume.
        </Notice>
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
    </Section>
  );
}
