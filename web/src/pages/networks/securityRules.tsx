// Security group rules: how they read, and the form that adds one.

import { useState } from "react";
import { api, network, withQuery } from "../../api/client";
import { useList } from "../../api/query";
import { FormDialog, SelectField, TextField, type FormValues } from "../../components";
import { optionsOf } from "../../components/objects";
import { nameOf } from "../../format";
import type { Owned } from "./model";
import { portsIn } from "./ranges";

export const groupsUrl = `${network}/security-groups`;
export const rulesUrl = `${network}/security-group-rules`;

export interface Rule {
  id: string;
  direction: "ingress" | "egress";
  ethertype: "IPv4" | "IPv6";
  protocol: string | null;
  port_range_min: number | null;
  port_range_max: number | null;
  remote_ip_prefix: string | null;
  remote_group_id: string | null;
  remote_address_group_id: string | null;
  description: string;
}

export interface SecurityGroup extends Owned {
  shared: boolean;
  stateful: boolean;
  security_group_rules: Rule[];
}

export function useSecurityGroups(projectId?: string) {
  return useList<SecurityGroup>(withQuery(groupsUrl, { project_id: projectId }), "security_groups");
}

const protocolNames = new Map([
  ["1", "icmp"],
  ["6", "tcp"],
  ["17", "udp"],
  ["58", "icmp"],
  ["icmpv6", "icmp"],
  ["ipv6-icmp", "icmp"],
  ["0", ""],
  ["any", ""],
  ["ip", ""],
]);

/** Returns one name for all spellings of a protocol. An empty name stands for every protocol. */
export function protocolOf({ protocol }: Rule): string {
  return protocolNames.get(protocol ?? "") ?? protocol ?? "";
}

const services = new Map([
  [22, "SSH"],
  [80, "HTTP"],
  [443, "HTTPS"],
  [3389, "RDP"],
]);

/** Describes what a rule matches, such as "TCP 22 (SSH)". */
export function trafficOf(rule: Rule): string {
  const { port_range_min: first, port_range_max: last } = rule;
  const protocol = protocolOf(rule);
  const name = /^\d/.test(protocol) ? `Protocol ${protocol}` : protocol.toUpperCase();
  if (!protocol) return "All traffic";
  if (first === null) return protocol === "tcp" || protocol === "udp" ? `${name}, all ports` : name;
  // For ICMP, the two numbers are the type and the code.
  if (protocol === "icmp") return `ICMP type ${first}${last === null ? "" : `, code ${last}`}`;
  if (first !== last) return `${name} ${first}–${last}`;
  const service = protocol === "tcp" && services.get(first);
  return `${name} ${first}${service ? ` (${service})` : ""}`;
}

/** A value is a protocol, and the port of a well-known service. */
const traffic = [
  ...[...services].map(([port, name]) => ({ value: `tcp ${port}`, label: `${name} (TCP ${port})` })),
  { value: "icmp", label: "Ping and other ICMP" },
  { value: "tcp", label: "Other TCP ports" },
  { value: "udp", label: "UDP ports" },
  { value: "other", label: "Another protocol" },
  { value: "", label: "All traffic" },
];

function portRange(text: string): { port_range_min?: number; port_range_max?: number } {
  if (!text) return {};
  const [first, last] = portsIn(text);
  return { port_range_min: first, port_range_max: last };
}

/** Returns the attributes that limit a rule to an address or a range. */
export function remoteRange(range: string) {
  const ipv6 = range.includes(":");
  return {
    ethertype: ipv6 ? "IPv6" : "IPv4",
    remote_ip_prefix: range.includes("/") ? range : `${range}/${ipv6 ? 128 : 32}`,
  };
}

function ruleFrom(v: FormValues) {
  const [kind, port] = v.text("traffic").split(" ");
  const remote = v.text("remote") === "range" ? v.text("range") : v.text("remote");
  const source =
    v.text("remote") === "group"
      ? { ethertype: v.text("ethertype"), remote_group_id: v.text("group") }
      : remoteRange(remote);
  const protocol = kind === "icmp" && source.ethertype === "IPv6" ? "ipv6-icmp" : kind;
  return {
    protocol: kind === "other" ? v.text("protocol").toLowerCase() : protocol || null,
    ...portRange(port ?? v.text("ports")),
    ...source,
    description: v.text("description"),
  };
}

interface AddRuleProps {
  group: SecurityGroup;
  /** The groups that a rule can name. */
  groups: SecurityGroup[];
  direction: Rule["direction"];
}

export function AddRuleDialog({ group, groups, direction }: AddRuleProps) {
  const [chosen, setChosen] = useState({ traffic: "tcp 22", remote: "" });
  const remotes = [
    { value: "0.0.0.0/0", label: "Any IPv4 address" },
    { value: "::/0", label: "Any IPv6 address" },
    { value: "range", label: "An address or a range" },
    { value: "group", label: "Members of a security group" },
  ];
  return (
    <FormDialog
      title={`Allow ${direction === "ingress" ? "inbound" : "outbound"} traffic in ${nameOf(group)}`}
      submitLabel="Add rule"
      onChange={(v) => setChosen({ traffic: v.text("traffic"), remote: v.text("remote") })}
      onSubmit={(v) =>
        api.post(rulesUrl, {
          security_group_rule: { security_group_id: group.id, direction, ...ruleFrom(v) },
        })
      }
    >
      <SelectField label="Traffic" name="traffic" options={traffic} />
      {["tcp", "udp"].includes(chosen.traffic) && (
        <TextField
          label="Ports"
          name="ports"
          required
          hint="One port or one range. For all ports, give 1-65535."
        />
      )}
      {chosen.traffic === "other" && (
        <TextField label="Protocol" name="protocol" required hint="A name or a number, such as gre or 112." />
      )}
      <SelectField label={direction === "ingress" ? "From" : "To"} name="remote" options={remotes} />
      {chosen.remote === "range" && (
        <TextField label="Address or range" name="range" required placeholder="192.0.2.0/24" />
      )}
      {chosen.remote === "group" && (
        <div className="field-row">
          <SelectField
            label="Security group"
            name="group"
            options={optionsOf(groups)}
            defaultValue={group.id}
          />
          <SelectField
            label="IP version"
            name="ethertype"
            options={["IPv4", "IPv6"].map((value) => ({ value, label: value }))}
          />
        </div>
      )}
      <TextField label="Description" name="description" />
    </FormDialog>
  );
}
