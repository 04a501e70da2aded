// The Protection card: what would save the server and its data, as the cluster sees it now.

import type { ReactNode } from "react";
import { Link } from "react-router";
import { api, cluster } from "../../../api/client";
import { poll, useGet } from "../../../api/query";
import type { Schemas } from "../../../api/schemas";
import { useSession } from "../../../auth/session";
import {
  Badge,
  Button,
  CheckField,
  FormDialog,
  Loaded,
  Message,
  openDialog,
  perform,
  Section,
  Time,
  type Tone,
} from "../../../components";
import { DialogButton } from "../../../components/objects";
import { count, nameOf, printable } from "../../../format";
import { isAncestor, useServerBackups } from "../../backups/backup";
import { ActionButton } from "../actions";
import { protectServer, requestCopies, unprotectServer, useProtection } from "../protect";
import { DiscardCopyDialog, RecoverDialog } from "../RecoverDialog";
import { lacks, replicasKey, type Server } from "../server";
import { useServerSnapshots } from "../snapshots";
import { ReplicaProgress } from "./ReplicaProgress";
import { ScrubStatus } from "./ScrubStatus";

type Protection = Schemas["Protection"];

const switchId = "high-availability";

interface Props {
  server: Server;
}

export function ProtectionCard({ server }: Props) {
  const { isAdmin } = useSession();
  return (
    <Section title="Protection" boxed>
      <div className="server-protection">
        <Loaded query={useProtection(server.id)}>
          {(protection) => (
            <>
              <HighAvailability server={server} protection={protection} />
              <Replica server={server} protection={protection} />
              <ThirdCopy server={server} protection={protection} />
              {isAdmin && protection.replica !== "off" && <Scrub server={server} protection={protection} />}
              <DiskCopies server={server} protection={protection} />
            </>
          )}
        </Loaded>
        <Row name="Last backup" control={<ActionButton small server={server} label="Back up" />}>
          <LastBackup server={server} />
        </Row>
        <Row name="Snapshots" control={<ActionButton small server={server} label="Take snapshot" />}>
          <Snapshots server={server} />
        </Row>
      </div>
    </Section>
  );
}

function Row({ name, control, children }: { name: ReactNode; control: ReactNode; children: ReactNode }) {
  return (
    <dl>
      <dt>{name}</dt>
      <dd>{children}</dd>
      <dd>{control}</dd>
    </dl>
  );
}

function TurnOffDialog({ server, hasReplica }: Props & { hasReplica: boolean }) {
  return (
    <FormDialog
      title={`Turn off high availability: ${nameOf(server)}`}
      submitLabel="Turn off"
      onSubmit={(v) => unprotectServer(server, v.checked("replica"))}
    >
      <p>If its host dies, the server stays down until the host returns or an administrator evacuates it.</p>
      {hasReplica && (
        <CheckField
          label="Keep the disk replica"
          name="replica"
          hint="With it, an evacuation loses no data."
        />
      )}
    </FormDialog>
  );
}

function HighAvailability({ server, protection }: Props & { protection: Protection }) {
  const { canWrite } = useSession();
  const on = protection.ha !== "off";
  const toggle = () =>
    on
      ? openDialog(<TurnOffDialog server={server} hasReplica={protection.replica !== "off"} />)
      : perform(() => protectServer(server), `Turned on high availability for ${nameOf(server)}.`);
  const impossible = !on && lacks(server, "ha");
  const control = canWrite && !impossible && (
    <input type="checkbox" role="switch" id={switchId} checked={on} onChange={toggle} />
  );
  return (
    <Row name={<label htmlFor={switchId}>High availability</label>} control={control}>
      {protection.ha === "off" && (
        <>
          <Badge>Off</Badge> It stays down if its host dies.
          {impossible && " Its hypervisor has no high availability."}
        </>
      )}
      {protection.ha === "protected" && (
        <>
          <Badge tone="good">Protected</Badge> It restarts elsewhere if its host dies.
        </>
      )}
      {protection.pending && (
        <>
          <Badge tone="busy">Being set up</Badge> It cannot fail over yet:{" "}
          {printable(protection.reason ?? "")}.
        </>
      )}
      {protection.ha === "unprotected" && !protection.pending && (
        <>
          <Badge tone="warn">Not protected</Badge> It cannot fail over: {printable(protection.reason ?? "")}.
        </>
      )}
    </Row>
  );
}

const replicaStates: Record<Protection["replica"], [Tone, string, string]> = {
  off: ["neutral", "None", "No second host has its local disks."],
  missing: ["warn", "Missing", "It is requested, but no other host has it yet."],
  building: ["busy", "Copying", "The disks are being copied to a second host."],
  current: ["good", "Current", "A second host has every write."],
  stale: ["warn", "Out of date", "It lacks some writes."],
};

function Replica({ server, protection }: Props & { protection: Protection }) {
  const [tone, state, text] = replicaStates[protection.replica];
  // The cluster makes no replica of a server whose disks are all on shared storage.
  const needless =
    protection.replica === "off" &&
    !server.image &&
    (["2", "3"].includes(server.metadata[replicasKey] ?? "") || protection.ha === "protected");
  const dialog = (
    <FormDialog
      title="Add a disk replica"
      submitLabel="Add replica"
      onSubmit={() => requestCopies(server, 2)}
    >
      <p>
        A second host keeps a synchronous copy of the server’s local disks. The copy is made in the
        background.
      </p>
    </FormDialog>
  );
  const add = protection.replica === "off" && !needless && !lacks(server, "replicas") && (
    <DialogButton small variant={protection.needs_replica ? "primary" : "secondary"} dialog={dialog}>
      Add replica
    </DialogButton>
  );
  return (
    <Row name="Disk replica" control={add}>
      <Badge tone={tone}>{needless ? "Not needed" : state}</Badge>{" "}
      {needless ? "Its disks are on shared storage." : text}
      {protection.build && <ReplicaProgress build={protection.build} />}
    </Row>
  );
}

const thirdStates: typeof replicaStates = {
  off: ["neutral", "None", "With one, the data survives the loss of two hosts."],
  missing: ["warn", "Missing", "It is requested, but no third host has it yet."],
  building: ["busy", "Copying", "The disks are being copied to a third host."],
  current: ["good", "Current", "A third host has every write."],
  stale: replicaStates.stale,
};

function ThirdCopy({ server, protection }: Props & { protection: Protection }) {
  if (protection.replica === "off") return null;
  const [tone, state, text] = thirdStates[protection.third ?? "off"];
  const label = protection.third ? "Remove third copy" : "Add third copy";
  const dialog = (
    <FormDialog
      title={label}
      submitLabel={label}
      onSubmit={() => requestCopies(server, protection.third ? 2 : 3)}
    >
      <p>
        {protection.third
          ? "The third host deletes its copy. The replica stays."
          : "A third host keeps a synchronous copy, too. Each write of the server then takes longer."}
      </p>
    </FormDialog>
  );
  const control = (
    <DialogButton small dialog={dialog}>
      {label}
    </DialogButton>
  );
  return (
    <Row name="Third copy" control={control}>
      <Badge tone={tone}>{state}</Badge> {text}
      {protection.third_build && <ReplicaProgress build={protection.third_build} />}
    </Row>
  );
}

function Scrub({ server, protection }: Props & { protection: Protection }) {
  const path = `${cluster}/instances/${encodeURIComponent(server.id)}/scrub`;
  const query = useGet<Schemas["Scrub"]>(path);
  const start = () => perform(() => api.post(path), `${nameOf(server)} is being scrubbed.`);
  const control = (
    <div className="row">
      {protection.replica === "current" && (
        <Button small onClick={start}>
          Scrub now
        </Button>
      )}
      {query.data?.last?.result === "differs" && (
        <DialogButton small dialog={<RecoverDialog server={server} />}>
          Choose copy
        </DialogButton>
      )}
    </div>
  );
  return (
    <Row name="Scrub" control={control}>
      <Loaded query={query}>{(scrub) => <ScrubStatus scrub={scrub} />}</Loaded>
    </Row>
  );
}

function copyProblem(protection: Protection): { badge: string; text: string } | null {
  if (protection.disk_damaged) {
    return { badge: "Damaged", text: "A disk is damaged, or was changed while the server was off." };
  }
  if (protection.copies_differ) return { badge: "Differ", text: "A scrub found that the copies differ." };
  if (protection.pool_failed && protection.replica === "current") {
    return { badge: "Unavailable", text: "The server’s host cannot use the pool of a disk." };
  }
  return null;
}

function DiskCopies({ server, protection }: Props & { protection: Protection }) {
  const { isAdmin } = useSession();
  const kept = !!(protection.kept_copies ?? protection.set_aside_copies);
  const problem = copyProblem(protection);
  if (!problem && !kept) return null;
  const control = isAdmin && (
    <div className="row">
      <DialogButton small dialog={<RecoverDialog server={server} />}>
        Recover
      </DialogButton>
      {kept && (
        <DialogButton small variant="destructive" dialog={<DiscardCopyDialog server={server} />}>
          Discard copy
        </DialogButton>
      )}
    </div>
  );
  return (
    <Row name="Disk copies" control={control}>
      {problem ? (
        <>
          <Badge tone="bad">{problem.badge}</Badge> {problem.text} An administrator chooses the copy to start
          from.
        </>
      ) : (
        <>
          <Badge>Kept</Badge> An administrator can start it from an earlier state of its disks.
        </>
      )}
    </Row>
  );
}

function LastBackup({ server }: Props) {
  return (
    <Loaded query={useServerBackups(server.id)}>
      {({ backups, next_marker: more }) => {
        const [newest] = backups;
        const good = backups.find(isAncestor);
        return (
          <>
            {good ? (
              <Link to={`/servers/${server.id}/backups`}>
                <Time value={good.created} />
              </Link>
            ) : (
              <Badge tone="warn">{more ? "No recent backup" : "Not backed up"}</Badge>
            )}{" "}
            {newest?.status === "creating" && <Badge tone="busy">Backing up, {newest.progress} %</Badge>}
            {(newest?.status === "error" || newest?.damaged) && (
              <div>
                The newest one cannot be used. <Message text={printable(newest.fault)} />
              </div>
            )}
          </>
        );
      }}
    </Loaded>
  );
}

function Snapshots({ server }: Props) {
  return (
    <Loaded query={useServerSnapshots(server.id, poll.normal)}>
      {(snapshots) => {
        const taken = snapshots.filter(({ status }) => !["creating", "error"].includes(status));
        return (
          <>
            {taken[0] ? (
              <>
                <Link to={`/servers/${server.id}/snapshots`}>{count(taken.length, "snapshot")}</Link>, the
                newest <Time value={taken[0].created} />
              </>
            ) : (
              <Badge>None</Badge>
            )}{" "}
            {snapshots[0]?.status === "creating" && <Badge tone="busy">Taking one</Badge>}
            {snapshots[0]?.status === "error" && (
              <div>
                The newest one failed: <Message text={printable(snapshots[0].fault)} />
              </div>
            )}
          </>
        );
      }}
    </Loaded>
  );
}
