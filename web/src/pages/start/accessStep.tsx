// The step that opens the default security group for SSH and ping.

import { api } from "../../api/client";
import { FormDialog, TextField, type FormValues } from "../../components";
import { ObjectLink } from "../../components/objects";
import { nameOf } from "../../format";
import { protocolOf, remoteRange, rulesUrl, type Rule, type SecurityGroup } from "../networks/securityRules";
import type { Facts } from "./facts";
import type { Step } from "./Step";

const ssh = { protocol: "tcp", port_range_min: 22, port_range_max: 22 };
const ping = { protocol: "icmp" };

/** Whether a rule admits the traffic from some addresses, and not only from other servers' groups. */
function allows(rule: Rule, traffic: typeof ssh | typeof ping): boolean {
  const protocol = protocolOf(rule);
  if (rule.direction !== "ingress" || rule.remote_group_id) return false;
  if (protocol !== traffic.protocol) return !protocol;
  const { port_range_min: first, port_range_max: last } = rule;
  if (first === null) return true;
  return traffic === ssh
    ? first <= 22 && 22 <= (last ?? first)
    : first === (rule.ethertype === "IPv4" ? 8 : 128);
}

function missingFrom(group: SecurityGroup) {
  return [ssh, ping].filter((traffic) => !group.security_group_rules.some((rule) => allows(rule, traffic)));
}

export function allowsSsh(group: SecurityGroup): boolean {
  return !missingFrom(group).includes(ssh);
}

export function AllowDialog({ group }: { group: SecurityGroup }) {
  const submit = (v: FormValues) => {
    const common = { security_group_id: group.id, direction: "ingress", ...remoteRange(v.text("range")) };
    return api.post(rulesUrl, {
      security_group_rules: missingFrom(group).map((traffic) => ({ ...common, ...traffic })),
    });
  };
  return (
    <FormDialog title="Allow SSH and ping" submitLabel="Allow" onSubmit={submit}>
      <p>
        This adds rules to the security group <strong>{nameOf(group)}</strong>. They apply to every server in
        it.
      </p>
      <TextField
        label="From"
        name="range"
        required
        defaultValue="0.0.0.0/0"
        hint="An address or a range. 0.0.0.0/0 stands for every IPv4 address."
      />
    </FormDialog>
  );
}

export function accessStep({ defaultGroup: group }: Facts): Step {
  const step = { title: "SSH and ping", optional: true };
  if (!group)
    return {
      ...step,
      done: false,
      text: "The project has no default security group yet. It gets one with its first network.",
    };
  const link = <ObjectLink area="security-groups" object={group} />;
  if (missingFrom(group).length === 0)
    return { ...step, done: true, text: <>The security group {link} allows SSH and ping.</> };
  return {
    ...step,
    done: false,
    text: <>The security group {link} needs rules for them before you can reach a server from outside.</>,
    buttons: [["Allow SSH and ping", <AllowDialog group={group} />]],
  };
}
