import { Notice } from "../../components";
import { DialogButton } from "../../components/objects";
import { usePorts } from "../networks/model";
import { useSecurityGroups } from "../networks/securityRules";
import { AllowDialog, allowsSsh } from "../start/accessStep";

/** Warns if none of these security groups, given by their IDs or names, lets SSH in. None means the default one. */
export function SshBlocked({ project, groups: chosen }: { project: string; groups: string[] }) {
  const own = useSecurityGroups(project).data ?? [];
  const wanted = new Set(chosen.length > 0 ? chosen : ["default"]);
  const groups = own.filter(({ id, name }) => wanted.has(id) || wanted.has(name ?? ""));
  const [first] = groups;
  // The rules of another project's group are not read.
  if (!first || groups.length < wanted.size || groups.some(allowsSsh)) return null;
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

/** Is SshBlocked for the ports of a server, or for a clone that gets their security groups. */
export function SshBlockedAt({ server }: { server: string }) {
  const ports = usePorts({ device_id: server }).data ?? [];
  const groups = ports.flatMap((port) => port.security_groups);
  const [first] = ports;
  if (!first || groups.length === 0 || ports.some((port) => !port.port_security_enabled)) return null;
  return <SshBlocked project={first.project_id} groups={groups} />;
}
