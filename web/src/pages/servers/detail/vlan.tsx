// Puts a NIC on a VLAN of the administrator's own network, by its number.

import { api, getAll, withQuery } from "../../../api/client";
import { SelectField, TextField, type FormValues } from "../../../components";
import { networksUrl, type Network } from "../../networks/model";
import { usePhysicalNetworks } from "../../networks/networkDialogs";

/** Is empty unless the user is an administrator and a host has a provider bridge. */
export function VlanFields({ value, onChange }: { value: string; onChange: (vlan: string) => void }) {
  const names = usePhysicalNetworks().data ?? [];
  if (names.length === 0) return null;
  return (
    <div className="field-row">
      <TextField
        label="Or VLAN ID"
        name="vlan"
        type="number"
        min={1}
        max={4094}
        value={value}
        onChange={({ target }) => onChange(target.value)}
        hint="A VLAN without a network gets one in which your own DHCP server assigns the addresses."
      />
      <SelectField
        label="Physical network"
        name="physical"
        options={names.map((name) => ({ value: name, label: name }))}
      />
    </div>
  );
}

/** Returns the ID of the network of the form's VLAN. If there is none, it creates an unmanaged one. */
export async function vlanNetwork(v: FormValues, project: string): Promise<string> {
  const segment = {
    "provider:network_type": "vlan",
    "provider:physical_network": v.text("physical"),
    "provider:segmentation_id": v.number("vlan"),
  };
  const [existing] = await getAll<Network>(withQuery(networksUrl, segment), "networks");
  if (existing) return existing.id;
  const network = {
    ...segment,
    name: `vlan-${v.number("vlan")}`,
    project_id: project,
    "kilonova:unmanaged": true,
  };
  return (await api.post<{ network: Network }>(networksUrl, { network })).network.id;
}
