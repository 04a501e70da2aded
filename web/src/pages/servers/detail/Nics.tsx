// A server's NICs as hardware. The Ports tab has their addresses and filters.

import { useState } from "react";
import { poll } from "../../../api/query";
import { useSession } from "../../../auth/session";
import {
  CheckField,
  FormDialog,
  Loaded,
  Notice,
  Section,
  SelectField,
  Table,
  TextField,
  type FormValues,
} from "../../../components";
import { DialogButton } from "../../../components/objects";
import { connectable, loadNetworks, optionsOf, useLoad } from "../choices";
import { LinkTo } from "../display";
import { act, type Server } from "../server";
import { nicModels, useDevices } from "./devices";
import { Attach, usePorts, type Port } from "./Ports";
import { VlanFields, vlanNetwork } from "./vlan";

const useNetworks = () => useLoad(["networks"], loadNetworks, poll.slow);

export function Nics({ server }: { server: Server }) {
  const { canWrite } = useSession();
  const query = usePorts(server);
  const networks = useNetworks().data;
  const usual = useDevices(server).data?.devices.nic_model;
  const modelOf = (port: Port) => port["kilonova:nic_model"] ?? usual;
  return (
    <Section title="NICs" actions={<DialogButton dialog={<Attach server={server} />}>Add NIC</DialogButton>}>
      <Loaded query={query}>
        {(ports) => (
          <Table
            label="NICs"
            rows={ports}
            empty="The server has no NIC."
            columns={[
              { title: "NIC", cell: (p) => p.number },
              {
                title: "Network",
                cell: (p) => <LinkTo area="networks" id={p.network_id} among={networks} />,
              },
              { title: "Model", optional: true, cell: modelOf },
              {
                title: "MAC address",
                optional: true,
                cell: (p) => <span className="mono">{p.mac_address}</span>,
              },
              { title: "Link", cell: (p) => (p.admin_state_up ? "Connected" : "Disconnected") },
              canWrite && {
                title: "Change",
                sort: false,
                cell: (p) => (
                  <DialogButton
                    small
                    disabled={!modelOf(p)}
                    dialog={<NicDialog server={server} port={p} model={modelOf(p)} />}
                  >
                    Edit NIC {p.number}
                  </DialogButton>
                ),
              },
            ]}
          />
        )}
      </Loaded>
    </Section>
  );
}

function NicDialog({ server, port, model }: { server: Server; port: Port; model?: string }) {
  const query = useNetworks();
  const [chosen, choose] = useState(port.network_id);
  const stopped = server.status === "SHUTOFF";
  const [vlan, setVlan] = useState("");
  const moves = chosen !== port.network_id || !!vlan;
  const find = (id: string) => query.data?.find((n) => n.id === id);
  const save = async (v: FormValues) =>
    act(server, {
      changeInterface: {
        port_id: port.id,
        net_id: vlan ? await vlanNetwork(v, server.tenant_id) : chosen,
        ip_address: v.text("address") || undefined,
        model: stopped && v.raw("model") !== model ? v.raw("model") : undefined,
        link: v.checked("link") ? "up" : "down",
      },
    });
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
