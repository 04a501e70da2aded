// What an administrator can do to a host.

import { useState } from "react";
import { Link, useNavigate } from "react-router";
import { api, withQuery } from "../../api/client";
import { useGet } from "../../api/query";
import type { Reply, Schemas } from "../../api/schemas";
import {
  CheckField,
  FormDialog,
  Loaded,
  Message,
  Notice,
  openDialog,
  perform,
  TextField,
  type Actions,
} from "../../components";
import { count, nameOf, printable } from "../../format";
import { ReplaceDialog } from "../incident/Replacement";
import { powerOn } from "./Bmc";
import { ChangeAddressDialog } from "./ChangeAddress";
import { countServers, hostPath, isSuspected, nodeRoute, type Host } from "./nodes";
import { RebootDialog } from "./Roll";

export function DrainDialog({ host }: { host: Host }) {
  const navigate = useNavigate();
  const [cold, setCold] = useState(host.drain?.cold ?? false);
  const query = useGet<{ drain_plan: Schemas["DrainPlan"] }>(
    withQuery(`${nodeRoute(host.id)}/drain-plan`, { cold: cold || undefined }),
  );
  const plan = query.data?.drain_plan;
  return (
    <FormDialog
      title={`Drain ${nameOf(host)}`}
      submitLabel="Drain"
      onChange={(values) => setCold(values.checked("cold"))}
      onSubmit={async (values) => {
        await api.post(`${nodeRoute(host.id)}/drain`, {
          cold: values.checked("cold"),
          force: values.checked("force"),
        });
        await navigate(hostPath(host.name));
      }}
    >
      <p>
        The host has {countServers(host)}. It will accept no new ones. Running servers are live-migrated,
        stopped servers and volumes are moved, and replicas are rebuilt elsewhere. Nothing moves back when the
        drain is ended.
      </p>
      <CheckField
        name="cold"
        label="Allow cold moves"
        defaultChecked={host.drain?.cold}
        hint="A running server that cannot be live-migrated is shut down, moved and started again."
      />
      {plan && <PlannedMoves steps={plan.steps} />}
      {plan?.estimate.text && <p>{plan.estimate.text}</p>}
      {plan?.refusal && !host.drain && (
        <>
          <Notice tone="warn">
            <Message text={printable(plan.refusal)} />
          </Notice>
          <CheckField
            name="force"
            label="Drain anyway"
            hint="What fits is moved, even if servers stay or lose their protection."
          />
        </>
      )}
    </FormDialog>
  );
}

/** Lists where a drain would move things, those with a note first. */
function PlannedMoves({ steps }: { steps: Schemas["DrainPlan"]["steps"] }) {
  const sorted = [...steps.filter((s) => s.note), ...steps.filter((s) => !s.note)];
  if (steps.length === 0) return null;
  return (
    <ul className="plain-list" aria-label="Plan">
      {sorted.slice(0, mostListed).map((step) => (
        <li key={step.kind + step.id}>
          {printable(step.name)} ({step.kind.replace("_", " ")}){step.to && ` moves to ${printable(step.to)}`}
          {step.note && <Message text={`: ${printable(step.note)}`} />}
        </li>
      ))}
      {steps.length > mostListed && <li>{steps.length - mostListed} more</li>}
    </ul>
  );
}

export function undrain(host: Host): void {
  perform(() => api.post(`${nodeRoute(host.id)}/undrain`), `Ended the drain of ${nameOf(host)}.`);
}

/** Makes the user type the host's name, and reports whether it matches. */
function NameField({
  host,
  onMatch,
}: {
  host: Pick<Host, "id" | "name">;
  onMatch: (matches: boolean) => void;
}) {
  return (
    <TextField
      label="Host name"
      hint={`Type ${nameOf(host)} to confirm.`}
      onChange={(event) => onMatch(event.target.value.trim() === host.name)}
    />
  );
}

export function ConfirmDeadDialog({ host }: { host: Pick<Host, "id" | "name"> }) {
  const [named, setNamed] = useState(false);
  return (
    <FormDialog
      title={`Confirm that ${nameOf(host)} is dead`}
      submitLabel="Confirm dead"
      danger
      disabled={!named}
      success={`Confirmed that ${nameOf(host)} is dead.`}
      onSubmit={() => api.post(`${nodeRoute(host.id)}/confirm-dead`)}
    >
      <Notice tone="warn">
        <strong>Cut the host's power first.</strong> An unreachable host may still be running its servers. If
        it is, they will run twice and corrupt their disks.
      </Notice>
      <p>
        The cluster cannot check this, and relies on you. HA servers will fail over at once, without waiting
        for the lease to expire, and the other servers can be evacuated.
      </p>
      <CheckField label="I have made sure that the host is powered off" required />
      <NameField host={host} onMatch={setNamed} />
    </FormDialog>
  );
}

type Affected = { id: string; name?: string; why?: string };

type Removal = Schemas["Removal"];

const mostListed = 8;

function Consequence({
  items,
  noun,
  text,
}: {
  items: Affected[];
  noun: "server" | "volume" | "image";
  text: string;
}) {
  if (items.length === 0) return null;
  return (
    <div>
      <h3>
        {count(items.length, noun)} {text}
      </h3>
      <ul className="plain-list">
        {items.slice(0, mostListed).map((item) => (
          <li key={item.id}>
            <Link to={`/${noun}s/${item.id}`}>{nameOf(item)}</Link>
            {item.why && <Message text={`: ${printable(item.why)}`} />}
          </li>
        ))}
        {items.length > mostListed && <li>{items.length - mostListed} more</li>}
      </ul>
    </div>
  );
}

function RemoveDialog({ host }: { host: Host }) {
  const navigate = useNavigate();
  const [named, setNamed] = useState(false);
  const query = useGet<Reply<"getNodesByNodeRemoval">>(`${nodeRoute(host.id)}/removal`);
  const affected = (r: Removal) =>
    [r.failover, r.lost, r.last_copies, r.replicas_lost, r.volumes, r.images, r.refetched].flat().length;
  return (
    <FormDialog
      title={`Remove ${nameOf(host)}`}
      submitLabel="Remove"
      danger
      wide
      disabled={!named || !query.isSuccess}
      success={`Removed host ${nameOf(host)}.`}
      onSubmit={async (values) => {
        await api.delete(withQuery(nodeRoute(host.id), { force: values.checked("force") || undefined }));
        await navigate("/hosts");
      }}
    >
      <p>
        The host leaves the cluster permanently. It can only join again as a new host, with an empty data
        directory.
      </p>
      {host.state === "up" && (
        <Notice tone="warn">
          The host is up. To remove it without losing anything, run <code>kilonova node leave</code> on it.
        </Notice>
      )}
      <Loaded query={query}>
        {({ removal }) => (
          <>
            <Consequence items={removal.lost} noun="server" text="would be lost and enter ERROR" />
            <Consequence
              items={removal.last_copies}
              noun="server"
              text="would lose disks that are only here"
            />
            <Consequence
              items={removal.lost_volumes}
              noun="volume"
              text="would be lost, with all snapshots"
            />
            <Consequence items={removal.images} noun="image" text="would be lost, including templates" />
            <Consequence items={removal.failover} noun="server" text="would restart on other hosts" />
            <Consequence items={removal.replicas_lost} noun="server" text="would need a new replica" />
            {removal.refetched.length > 0 && <p>Standbys would fetch their copies on this host again.</p>}
            {affected(removal) === 0 && <p>No server or volume is affected.</p>}
          </>
        )}
      </Loaded>
      <CheckField
        name="force"
        label="Force the removal"
        hint="Without this, a host that is up, has servers or holds replicas is not removed."
      />
      <NameField host={host} onMatch={setNamed} />
    </FormDialog>
  );
}

export function hostActions(host: Host): Actions {
  return [
    host.role !== "witness" && {
      label: host.drain ? "Change drain" : "Drain",
      run: () => openDialog(<DrainDialog host={host} />),
    },
    host.drain && { label: "End drain", run: () => undrain(host) },
    host.state === "up" && { label: "Reboot", run: () => openDialog(<RebootDialog host={host} />) },
    { label: "Change address", run: () => openDialog(<ChangeAddressDialog host={host} />) },
    host.bmc && host.state === "down" && { label: "Power on", run: () => powerOn(host) },
    host.state === "down" &&
      !host.rebooting && {
        label: "Replace",
        danger: true,
        disabled: isSuspected(host) && "The cluster is not yet sure that the host is down.",
        run: () => openDialog(<ReplaceDialog host={host.name} />),
      },
    {
      label: "Confirm dead",
      danger: true,
      disabled:
        host.state === "up" ? "The host is reachable." : host.lost?.confirmed && "This is confirmed already.",
      run: () => openDialog(<ConfirmDeadDialog host={host} />),
    },
    { label: "Remove", danger: true, run: () => openDialog(<RemoveDialog host={host} />) },
  ];
}
