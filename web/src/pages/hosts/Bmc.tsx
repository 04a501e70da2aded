// A host's management controller: its status, its settings and powering the host on.

import { useState } from "react";
import { api } from "../../api/client";
import {
  Badge,
  Button,
  FormDialog,
  Menu,
  openDialog,
  perform,
  Properties,
  Section,
  SelectField,
  TextAreaField,
  TextField,
  Time,
} from "../../components";
import { goDuration, nameOf, printable } from "../../format";
import { nodeRoute, type Host } from "./nodes";

const statuses: Record<string, string> = {
  on: "Power is on",
  off: "Power is off",
  unreachable: "No answer",
  denied: "Login refused",
  wrong_host: "Wrong host",
};

const policies = [
  { value: "needed", label: "Only if an HA server waits for it" },
  { value: "always", label: "Always" },
  { value: "never", label: "Never" },
];

const route = (host: Host) => `${nodeRoute(host.id)}/bmc`;

export function powerOn(host: Host): void {
  perform(() => api.post(`${nodeRoute(host.id)}/power-on`), `Powered ${nameOf(host)} on.`);
}

function SetDialog({ host }: { host: Host }) {
  const { bmc } = host;
  const [address, setAddress] = useState(bmc?.address ?? "");
  const texts = ["address", "user", "fingerprint", "ca_cert", "system_uuid", "power_off", "delay"];
  return (
    <FormDialog
      title={`Set the BMC of ${nameOf(host)}`}
      submitLabel="Check and save"
      success={`Set the BMC of ${nameOf(host)}.`}
      onSubmit={async (values) => {
        const fields = Object.fromEntries(texts.map((name) => [name, values.text(name)]));
        // The request replaces everything. The password goes only to the address that its user has seen.
        const present = bmc && (await api.get<Pick<Host, "bmc">>(route(host))).bmc;
        const policy = present && {
          power_off: values.edited("power_off") ? values.text("power_off") : present.power_off,
          delay: values.edited("delay") ? values.text("delay") : present.delay,
        };
        return api.put(route(host), { bmc: { ...fields, ...policy, password: values.raw("password") } });
      }}
    >
      <TextField
        name="address"
        label="Address"
        required
        value={address}
        onChange={(event) => setAddress(event.target.value)}
        hint="https://HOST for Redfish, or ipmi://HOST."
      />
      <TextField name="user" label="User" required defaultValue={bmc?.user} />
      <TextField name="password" label="Password" type="password" autoComplete="new-password" required />
      {/^\s*(https|redfish):/i.test(address) && (
        <>
          <TextField
            name="fingerprint"
            label="Certificate fingerprint"
            defaultValue={bmc?.fingerprint}
            hint="The SHA-256 of a self-signed certificate. Leave it empty if you give a CA."
          />
          <TextAreaField name="ca_cert" label="CA certificate" rows={2} defaultValue={bmc?.ca_cert} />
        </>
      )}
      <SelectField
        name="power_off"
        label="Power off when silent"
        options={policies}
        defaultValue={bmc?.power_off}
        hint="This also ends the host's servers that have no HA."
      />
      <TextField name="delay" label="After a silence of" placeholder="5m" defaultValue={bmc?.delay} />
      <TextField
        name="system_uuid"
        label="System UUID"
        hint="Only if the right BMC reports another UUID than its host. With another host's BMC, servers can run twice."
      />
    </FormDialog>
  );
}

function RemoveDialog({ host }: { host: Host }) {
  return (
    <FormDialog
      title={`Remove the BMC of ${nameOf(host)}`}
      submitLabel="Remove"
      danger
      onSubmit={() => api.delete(route(host))}
    >
      <p>The host's HA servers will fail over only after its lease has expired.</p>
    </FormDialog>
  );
}

export function Bmc({ host }: { host: Host }) {
  const { bmc } = host;
  const set = () => openDialog(<SetDialog host={host} />);
  if (!bmc) {
    const button = (
      <Button small onClick={set}>
        Set BMC
      </Button>
    );
    return (
      <Section boxed title="BMC" actions={button}>
        <p className="muted">
          With a BMC, a host that is off fails over at once, and you can power it on here.
        </p>
      </Section>
    );
  }
  const actions = [
    {
      label: "Check now",
      run: () => perform(() => api.post(`${route(host)}/check`), "Updated the BMC's status."),
    },
    { label: "Change", run: set },
    { label: "Remove", danger: true, run: () => openDialog(<RemoveDialog host={host} />) },
  ];
  const tone = bmc.problem ? "bad" : bmc.status === "on" ? "good" : "neutral";
  return (
    <Section boxed title="BMC" actions={<Menu label="Manage BMC" actions={actions} />}>
      <Properties
        items={[
          ["Status", <Badge tone={tone}>{statuses[bmc.status] ?? "Error"}</Badge>],
          bmc.fencing && ["Fencing", "In progress"],
          ["Checked", <Time value={bmc.checked} />],
          ["Address", <code>{printable(bmc.address)}</code>],
          ["User", printable(bmc.user)],
          ["System UUID", <code>{bmc.system_uuid}</code>],
          ["Power off", policies.find(({ value }) => value === bmc.power_off)?.label],
          bmc.power_off !== "never" && ["After a silence of", goDuration(bmc.delay ?? "")],
        ]}
      />
    </Section>
  );
}
