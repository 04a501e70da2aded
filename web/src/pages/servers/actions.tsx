// What can be done to a server, and in which states.

import type { ComponentProps, ComponentType } from "react";
import { useSession } from "../../auth/session";
import { Button, openDialog, perform, plainState, type Action } from "../../components";
import { nameOf } from "../../format";
import { BackUpDialog } from "../backups/dialogs";
import { useKeptOff } from "../backups/keptOff";
import { MoveDialog } from "../pools/moves";
import { useWhyNoMove } from "../pools/pool";
import * as dialogs from "./dialogs";
import { ColdMigrate, Evacuate, LiveMigrate } from "./moveDialogs";
import { ProjectDialog } from "./ProjectDialog";
import { ResizeDialog } from "./ResizeDialog";
import { act, lacks, type Server } from "./server";
import { CloneDialog, TakeSnapshotDialog } from "./snapshotDialogs";
import { SaveAsTemplate } from "./templates";

interface Rule {
  label: string;
  /** The values of vm_state in which the API takes the action. Without it, all but soft-delete. */
  states?: string;
  when?: (server: Server) => boolean;
  /** Whether its hypervisor cannot do it. */
  unsupported?: (server: Server) => boolean;
  adminOnly?: boolean;
  /** Whether the action is possible while another task runs. */
  duringTask?: boolean;
  /** Whether members can do it to a locked server. */
  despiteLock?: boolean;
  /** Whether a lock stops administrators too. */
  needsUnlock?: boolean;
  /** Whether an operator can do it too. */
  operator?: boolean;
  /** Whether it needs a second storage pool. */
  changesPool?: boolean;
  danger?: boolean;
  /** Whether it is refused while another site runs the server. */
  onlyHere?: boolean;
}

/** An action either has a dialog of its own, or a fixed body. One with a warning asks first. */
type Lifecycle = Rule & ({ dialog: ComponentType<{ server: Server }> } | { body: object; warning?: string });

const capturable = "active stopped paused suspended";
const anyTime = { duringTask: true, despiteLock: true };

const power: Lifecycle[] = [
  { label: "Start", operator: true, onlyHere: true, states: "stopped", body: { "os-start": null } },
  { label: "Unpause", operator: true, states: "paused", body: { unpause: null } },
  { label: "Resume", operator: true, states: "suspended", body: { resume: null } },
  { label: "Unarchive", states: "shelved shelved_offloaded", body: { unshelve: null } },
  {
    label: "Stop",
    operator: true,
    states: "active error",
    body: { "os-stop": null },
    warning: "The guest is asked to shut down, and by default is powered off if it does not.",
  },
  {
    label: "Power off",
    operator: true,
    states: "active paused error",
    duringTask: true,
    danger: true,
    body: { powerOff: null },
    warning: "Its power is cut at once: data that the guest has not saved is lost.",
  },
  {
    label: "Reboot",
    operator: true,
    states: "active",
    body: { reboot: { type: "SOFT" } },
    warning: "The guest is asked to shut down, and is then started again.",
  },
  {
    label: "Hard reboot",
    operator: true,
    states: `${capturable} error`,
    duringTask: true,
    danger: true,
    body: { reboot: { type: "HARD" } },
    warning: "This is like cutting its power: data that the guest has not saved is lost.",
  },
  {
    label: "Pause",
    operator: true,
    states: "active",
    body: { pause: null },
    warning: "The guest stops running until you unpause it. Its memory stays in use.",
  },
  {
    label: "Suspend",
    operator: true,
    states: "active",
    body: { suspend: null },
    warning: "Its memory is saved to disk, and the guest stops running until you resume it.",
  },
  {
    label: "Archive",
    states: capturable,
    body: { shelve: null },
    warning:
      "It shuts down and leaves its host, which OpenStack calls shelving. Its root disk is kept, but ephemeral disks are lost.",
  },
];

const data: Lifecycle[] = [
  { label: "Take snapshot", states: capturable, despiteLock: true, dialog: TakeSnapshotDialog },
  { label: "Back up", states: capturable, despiteLock: true, dialog: BackUpDialog },
  { label: "Clone", states: capturable, despiteLock: true, dialog: CloneDialog },
  { label: "Save as template", states: capturable, despiteLock: true, dialog: SaveAsTemplate },
  { label: "Save as image", states: capturable, despiteLock: true, dialog: dialogs.SaveAsImage },
  {
    label: "Move disks",
    states: "active paused stopped",
    unsupported: (server) => lacks(server, "live-disk-changes") && server.status !== "SHUTOFF",
    changesPool: true,
    dialog: MoveDialog,
  },
  {
    label: "Rescue",
    states: "active stopped error",
    unsupported: (server) => lacks(server, "rescue"),
    dialog: dialogs.Rescue,
  },
  { label: "Leave rescue mode", states: "rescued", body: { unrescue: null } },
  {
    label: "Rebuild",
    states: "active stopped error",
    danger: true,
    needsUnlock: true,
    dialog: dialogs.Rebuild,
  },
];

const move: Lifecycle[] = [
  { label: "Resize", states: "active stopped", dialog: ResizeDialog },
  { label: "Confirm resize", states: "resized", body: { confirmResize: null } },
  {
    label: "Revert resize",
    states: "resized",
    danger: true,
    body: { revertResize: null },
    warning:
      "It returns to its old flavor and host. Unless it has a replica, what it has written to its local disks since is lost.",
  },
  {
    label: "Move to project",
    states: `${capturable} shelved_offloaded`,
    adminOnly: true,
    dialog: ProjectDialog,
  },
  {
    label: "Live migrate",
    states: "active paused",
    unsupported: (server) => lacks(server, "block-migration") && !!server.image,
    adminOnly: true,
    dialog: LiveMigrate,
  },
  { label: "Cold migrate", states: "active stopped", adminOnly: true, dialog: ColdMigrate },
  {
    label: "Evacuate",
    states: "active stopped error",
    // A disabled host has the status MAINTENANCE even if it is down.
    when: (server) => !!server.host_status && server.host_status !== "UP",
    adminOnly: true,
    duringTask: true,
    danger: true,
    dialog: Evacuate,
  },
];

const manage: Lifecycle[] = [
  { label: "Restore", states: "soft-delete", body: { restore: null } },
  { label: "Rename", ...anyTime, dialog: dialogs.Rename },
  { label: "Lock", when: (server) => !server.locked, ...anyTime, dialog: dialogs.Lock },
  { label: "Unlock", when: (server) => server.locked, ...anyTime, body: { unlock: null } },
  {
    label: "Unlock",
    states: "soft-delete",
    when: (server) => server.locked,
    ...anyTime,
    body: { unlock: null },
  },
  { label: "Delete", duringTask: true, danger: true, dialog: dialogs.Delete },
  { label: "Erase", states: "soft-delete", danger: true, dialog: dialogs.Erase },
];

const lifecycle = Object.entries({
  Power: power,
  Data: data,
  "Resize and move": move,
  Manage: manage,
}).flatMap(([group, actions]) => actions.map((action) => ({ ...action, group })));

function run(action: Lifecycle, server: Server): void {
  if ("dialog" in action) return openDialog(<action.dialog server={server} />);
  const send = () => act(server, action.body);
  if (!action.warning) return perform(send, dialogs.requested(action.label, server));
  openDialog(
    <dialogs.ActionDialog server={server} verb={action.label} danger={action.danger} onSubmit={send}>
      {action.warning}
    </dialogs.ActionDialog>,
  );
}

/** Returns a function that lists the actions that the user's role and a server's state allow. */
export function useServerActions(): (server: Server) => Action[] {
  const { isAdmin, canWrite, operates } = useSession();
  const keptOff = useKeptOff();
  const noMove = useWhyNoMove();
  return (server) => {
    const state = server["OS-EXT-STS:vm_state"];
    const task = server["OS-EXT-STS:task_state"];
    const offered = ({ states, when, adminOnly, operator }: Rule) =>
      (adminOnly ? isAdmin : operator ? operates(server) : canWrite) &&
      (states ? states.split(" ").includes(state) : state !== "soft-delete") &&
      (when?.(server) ?? true);
    return lifecycle.filter(offered).map((action) => ({
      label: action.label,
      group: action.group,
      danger: action.danger,
      disabled:
        (action.onlyHere && keptOff(server.id)) ||
        (action.unsupported?.(server) && `The hypervisor of ${nameOf(server)} cannot do this.`) ||
        (action.changesPool && noMove) ||
        (server.locked &&
          (isAdmin ? action.needsUnlock : !action.despiteLock) &&
          `${nameOf(server)} is locked.`) ||
        (!!task && !action.duringTask && `${nameOf(server)} is busy: ${plainState(task)}.`),
      run: () => run(action, server),
    }));
  };
}

/** Shows one of a server's actions as a button, if it is offered. */
export function ActionButton({
  server,
  label,
  ...look
}: { server: Server; label: string } & Pick<ComponentProps<typeof Button>, "variant" | "small">) {
  const action = useServerActions()(server).find((offered) => offered.label === label);
  return (
    action && (
      <Button
        variant={action.danger ? "destructive" : "secondary"}
        {...look}
        disabled={action.disabled}
        onClick={action.run}
      >
        {label}
      </Button>
    )
  );
}
