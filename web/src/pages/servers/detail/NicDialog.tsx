import { useState } from "react";
import { poll } from "../../../api/query";
import {
  CheckField,
  FormDialog,
  Loaded,
  Notice,
  SelectField,
  TextField,
  type FormValues,
} from "../../../components";
import { connectable, loadNetworks, optionsOf, useLoad } from "../choices";
import { act, type Server } from "../server";
import { nicModels } from "./devices";
import { VlanFields, vlanNetwork } from "./vlan";

interface Props {
  server: Server;
  port: { id: string; number: number; network_id: string; admin_state_up: boolean };
  model?: string;
}

/** Changes a NIC's network, model and link. */
export function NicDialog({ server, port, model }: Props) {
  const query = useLoad(["networks"], loadNetworks, poll.slow);
  const [chosen, choose] = useState(port.network_id);
  const stopped = server.status === "SHUTOFF";
  const [vlan, setVlan] = useState("");
  const moves = chosen !== port.network_id || !!vlan;
  const find = (id: string) => query.data?.find((n) => n.id === id);
  const save = async (v: FormValues) => {
    const changes = v.edits({ model: v.raw("model"), link: v.checked("link") ? "up" : "down" });
    const move = moves && {
      net_id: vlan ? await vlanNetwork(v, server.tenant_id) : chosen,
      ip_address: v.optional("address"),
    };
    if (changes || move) await act(server, { changeInterface: { port_id: port.id, ...changes, ...move } });
  };
  return (
    <FormDialog title={`Edit NIC ${port.number}`} submitLabel="Save" onSubmit={save}>
      <Loaded query={query}>
        {(all) => (
          <SelectField
            label="Network"
            name="network"
            value={chosen}
            disabled={!!vlan}
            onChange={({ target }) => choose(target.value)}
            options={optionsOf([
              find(port.network_id) ?? { id: port.network_id, name: "" },
              ...connectable(all, server.tenant_id).filter(({ id }) => id !== port.network_id),
            ])}
          />
        )}
      </Loaded>
      <VlanFields value={vlan} onChange={setVlan} />
      {moves && (
        <Notice tone="warn">
          The NIC keeps its MAC address, releases its IP addresses, and gets the network's default filtering.
          {!stopped && " The guest sees it unplugged and plugged in again."}
        </Notice>
      )}
      {moves && !vlan && !find(chosen)?.["kilonova:unmanaged"] && (
        <TextField label="IP address" name="address" hint="Leave it empty to get a free address." />
      )}
      <SelectField
        label="Model"
        name="model"
        options={nicModels}
        defaultValue={model}
        disabled={!stopped}
        hint={stopped ? "The guest needs a driver for it." : "Stop the server to change the model."}
      />
      <CheckField
        label="Connected"
        name="link"
        defaultChecked={port.admin_state_up}
        hint="Otherwise the guest sees no carrier."
      />
    </FormDialog>
  );
}
