// The fields of the create form that most new servers need.

import { useSession } from "../../../auth/session";
import { CheckField, FieldGroup, SelectField, TextField } from "../../../components";
import { DialogButton } from "../../../components/objects";
import { bytes, count, MiB, printable } from "../../../format";
import { AddKeyDialog } from "../../compute/KeyPairs";
import { leastDiskOf, optionsOf, whyTooSmall } from "../choices";
import type { FlavorSize } from "../server";
import { SizeFields } from "../size";
import { SshBlocked } from "../SshBlocked";
import { Cards, type Card } from "./Cards";
import { newNetwork } from "./catalog";
import type { Nightly } from "./nightly";
import { baseOf, canFloat, hasLocalDisk, imageIdOf } from "./order";
import { bind, withEmpty, type PartProps as Props } from "./part";

export function Protection({ order, set, nightly }: Props & { nightly: Nightly }) {
  const byDefault = order.haDefaultOf ? ` It is the ${order.haDefaultOf}’s default.` : "";
  return (
    <div className="columns server-pair server-switches">
      <CheckField
        label="High availability"
        role="switch"
        checked={order.ha}
        onChange={({ target }) => set({ ha: target.checked })}
        hint={`Keeps a replica, and restarts there if its host dies.${byDefault}`}
      />
      <CheckField
        label="Nightly backups"
        role="switch"
        checked={order.backups || nightly.state === "covered"}
        disabled={nightly.state === "covered" || nightly.state === "unavailable"}
        onChange={({ target }) => set({ backups: target.checked })}
        hint={nightly.hint}
      />
    </div>
  );
}

export function Size({ customSizes, ...props }: Props & { customSizes: boolean }) {
  const { order, offer, set } = props;
  const image = offer.images.find(({ id }) => id === imageIdOf(order));
  const leastDisk = leastDiskOf(image);
  const cards: Card[] = optionsOf(offer.flavors).map((option, i) => {
    const flavor = offer.flavors[i];
    // A custom size may start from any flavor.
    const disabled = !customSizes && !!flavor && !!whyTooSmall(flavor, image, hasLocalDisk(order));
    return {
      ...option,
      disabled,
      detail: disabled ? "Too small for the image" : flavor && <FlavorDetail {...flavor} />,
    };
  });
  if (customSizes) cards.push({ value: "", label: "Custom", detail: "Only the typed size" });
  return (
    <>
      <div className="server-sizes">
        <Cards
          label="Flavor"
          cards={cards}
          value={order.flavor}
          onChange={(flavor) => set({ flavor, size: {} })}
        />
      </div>
      <div className={customSizes ? "server-size custom" : "server-size"}>
        {customSizes && (
          <SizeFields
            base={baseOf(order, offer)}
            typed={order.size}
            onChange={(size) => set({ size })}
            leastDisk={hasLocalDisk(order) ? leastDisk : undefined}
          />
        )}
        <TextField
          label="Extra volume (GiB)"
          type="number"
          min={1}
          placeholder="None"
          {...bind(props, "dataVolume")}
        />
      </div>
    </>
  );
}

function FlavorDetail({ vcpus, ram, disk }: FlavorSize) {
  return (
    <>
      {count(vcpus, "vCPU")} · {bytes(ram * MiB)}
      <br />
      {disk ? `${disk} GiB disk` : "Disk of the image"}
    </>
  );
}

interface CheckListProps extends Props {
  label: string;
  list: "networks" | "securityGroups";
  hint: string;
}

export function CheckList({ order, offer, set, label, list, hint }: CheckListProps) {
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

function SshWarning({ order, offer }: Props) {
  const { project } = useSession();
  const filtered = offer.networks.find(({ id }) => id === order.networks[0])?.port_security_enabled;
  return filtered && !order.windows && <SshBlocked project={project.id} groups={order.securityGroups} />;
}

function FloatingIp({ available, ...props }: Props & { available: boolean }) {
  const { order, offer, set } = props;
  const external = offer.networks.find(({ id }) => id === order.networks[0])?.["router:external"];
  const routed = canFloat(order, offer);
  const needsNetwork = !routed && offer.networks.some(({ id }) => id === newNetwork);
  const obstacle =
    (external && "The server is on an external network, and needs none.") ||
    (!routed && !needsNetwork && "No router of this project connects its first network to the outside.") ||
    (!available && "The project has too little quota of floating IPs left.");
  return (
    <CheckField
      label="Floating IP"
      checked={order.floating && routed && !obstacle}
      disabled={!!obstacle}
      onChange={({ target }) =>
        set({ floating: target.checked, ...(needsNetwork && { networks: [newNetwork] }) })
      }
      hint={
        obstacle ||
        (needsNetwork
          ? "It puts the server on a new private network with a router."
          : "A new address that reaches the server from outside.")
      }
    />
  );
}

export function Networking({ floatingAvailable, ...props }: Props & { floatingAvailable: boolean }) {
  return (
    <>
      <div className="columns server-pair">
        <div className="field-group">
          <CheckList
            {...props}
            label="Networks"
            list="networks"
            hint="The server gets no network interface."
          />
          {props.order.networks.length > 0 && <FloatingIp {...props} available={floatingAvailable} />}
        </div>
        <KeyField {...props} />
      </div>
      <SshWarning {...props} />
    </>
  );
}

export function KeyField(props: Props) {
  const { keys } = props.offer;
  return (
    <div className="field">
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
        <small className="server-warning">Most cloud images let you log in only with an SSH key.</small>
      )}
    </div>
  );
}
