import { api } from "../../api/client";
import { useSession } from "../../auth/session";
import { FormDialog, Loaded, SelectField, TextField, type FormValues } from "../../components";
import { optionsOf } from "../../components/objects";
import {
  externalNetworks,
  listOf,
  routersUrl,
  subnetLabel,
  usableSubnets,
  useRouting,
  type Networking,
  type Router,
} from "./model";

const none = { value: "", label: "None" };

function GatewayField({ n, current }: { n: Networking; current?: string }) {
  const options = optionsOf(externalNetworks(n));
  return (
    <SelectField
      label="External network"
      name="external"
      options={[...options, none]}
      defaultValue={current}
      hint={
        options.length
          ? "Servers reach the outside through it, and get floating IPs from it."
          : "There is none. An administrator can create one."
      }
    />
  );
}

/** A router takes a subnet's gateway address, so only subnets where that is free are offered. */
function freeSubnets(n: Networking, projectId: string) {
  const taken = new Set(
    n.ports.flatMap((port) => port.fixed_ips.map((ip) => `${ip.subnet_id} ${ip.ip_address}`)),
  );
  // On an external network, the gateway address belongs to the upstream router.
  const internal = { ...n, networks: n.networks.filter((net) => !net["router:external"]) };
  const free = usableSubnets(internal, projectId).filter(
    (s) => s.project_id === projectId && s.gateway_ip && !taken.has(`${s.id} ${s.gateway_ip}`),
  );
  return optionsOf(free, (subnet) => subnetLabel(subnet, n));
}

function gatewayFrom(v: FormValues) {
  return v.text("external") ? { network_id: v.text("external") } : null;
}

/** With connect set, the form proposes the first subnet that has no router. */
export function CreateRouterDialog({ name, connect }: { name?: string; connect?: boolean }) {
  const { project } = useSession();
  const networking = useRouting(project.id);
  const submit = (v: FormValues) =>
    api.post(routersUrl, {
      router: {
        name: v.text("name"),
        external_gateway_info: gatewayFrom(v) ?? undefined,
        "kilonova:subnet_id": v.optional("subnet"),
      },
    });
  return (
    <FormDialog title="Create router" submitLabel="Create" onSubmit={submit} disabled={!networking.data}>
      <TextField label="Name" name="name" required defaultValue={name} />
      <Loaded query={networking}>
        {(n) => (
          <>
            <GatewayField n={n} />
            <SelectField
              label="Subnet"
              name="subnet"
              options={[...freeSubnets(n, project.id), none]}
              defaultValue={connect ? undefined : ""}
              hint="The router becomes its gateway. You can connect more subnets afterwards."
            />
          </>
        )}
      </Loaded>
    </FormDialog>
  );
}

export function GatewayDialog({ router, n }: { router: Router; n: Networking }) {
  const floating = n.floatingIps
    .filter((ip) => ip.router_id === router.id)
    .map((ip) => ip.floating_ip_address);
  return (
    <FormDialog
      title="Set gateway"
      disabled={
        floating.length > 0 &&
        `Disassociate the floating IPs that need this gateway first: ${listOf(floating)}.`
      }
      submitLabel="Save"
      onSubmit={async (v) => {
        // Without a gateway, the field proposes one.
        if (v.edited("external") || !router.external_gateway_info)
          await api.put(`${routersUrl}/${router.id}`, { router: { external_gateway_info: gatewayFrom(v) } });
      }}
    >
      <GatewayField n={n} current={router.external_gateway_info?.network_id} />
      {router.external_gateway_info && <p>A change ends the connections that pass the present gateway.</p>}
    </FormDialog>
  );
}

export function ConnectSubnetDialog({ router, n }: { router: Router; n: Networking }) {
  const options = freeSubnets(n, router.project_id);
  return (
    <FormDialog
      title="Connect subnet"
      submitLabel="Connect"
      onSubmit={(v) =>
        api.put(`${routersUrl}/${router.id}/add_router_interface`, { subnet_id: v.text("subnet") })
      }
      disabled={options.length === 0}
    >
      {options.length === 0 ? (
        <p>The project has no subnet without a router. Create a network first.</p>
      ) : (
        <SelectField
          label="Subnet"
          name="subnet"
          options={options}
          hint="The router takes the subnet's gateway address."
        />
      )}
    </FormDialog>
  );
}

export function AddRouteDialog({ router }: { router: Router }) {
  const submit = (v: FormValues) =>
    api.put(`${routersUrl}/${router.id}/add_extraroutes`, {
      router: { routes: [{ destination: v.text("destination"), nexthop: v.text("nexthop") }] },
    });
  return (
    <FormDialog title="Add route" submitLabel="Add" onSubmit={submit}>
      <TextField
        label="Destination"
        name="destination"
        required
        hint="In CIDR notation, such as 192.168.50.0/24."
      />
      <TextField label="Next hop" name="nexthop" required hint="An address on one of the router's subnets." />
    </FormDialog>
  );
}
