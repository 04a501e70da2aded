// Replacing a dead host: the plan, its one confirmation, and the progress of each server.

import { useEffect } from "react";
import { useNavigate } from "react-router";
import { api, cluster } from "../../api/client";
import { poll, refresh, useGet, useList } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import { useSession } from "../../auth/session";
import {
  Badge,
  Button,
  CheckField,
  FormDialog,
  InfoDialog,
  Loaded,
  Message,
  Notice,
  perform,
  Section,
  Table,
  type Column,
  type Tone,
} from "../../components";
import { ObjectLink } from "../../components/objects";
import { count, duration, nameOf, parseTime, printable } from "../../format";
import { addHost } from "../hosts/JoinTokens";
import { nodeRoute } from "../hosts/nodes";
import { HostLink } from "../servers/display";

export type Replacement = Schemas["Replacement"];
type Returning = Schemas["ReturningServer"];

/** Only administrators can list replacements. */
export function useReplacements(): Replacement[] {
  const { isAdmin } = useSession();
  const url = isAdmin && `${cluster}/replacements`;
  return useList<Replacement>(url, "replacements", { every: poll.fast }).data ?? [];
}

const sources: Record<Returning["from"], string> = {
  replica: "Its replica",
  shared: "Shared storage",
  copy: "An outdated copy",
  backup: "Its backup",
  none: "Nothing",
};

const states: Record<Returning["state"], [Tone, string]> = {
  waiting: ["busy", "waiting for its turn"],
  returning: ["busy", "returning"],
  copying: ["good", "running, restoring"],
  back: ["good", "back"],
  failed: ["bad", "failed"],
  left: ["bad", "not moved"],
};

const names = (all: { id: string; name?: string }[]) => all.map(nameOf).join(", ");

function loss(server: Returning, downSince?: string): string {
  const { from, why, data_time: time, kept_volumes: kept, detached_volumes: detached } = server;
  if (from === "none") return `It stays down, and its disks are not touched. ${why ?? ""}`;
  if (!time) return "Nothing.";
  const since = parseTime(time);
  const seconds = ((downSince ? parseTime(downSince).getTime() : Date.now()) - since.getTime()) / 1000;
  return [
    server.was_off
      ? "No writes, because it has been off since its backup."
      : `${duration(Math.max(seconds, 1))} of writes, since ${since.toLocaleString()}.`,
    server.by_clock &&
      "It was chosen by the clock, because no record shows that the server descends from it.",
    detached && `These volumes stay on the host: ${names(detached)}.`,
    ...(server.newer_backups ?? []).map(
      ({ volume, data_time: at }) =>
        `The backup of ${parseTime(at).toLocaleString()} has newer data of ` +
        `${volume ? `the volume ${nameOf(volume)}` : "its root disk"}, which you can restore separately.`,
    ),
    kept && `These volumes keep their newer data: ${names(kept)}.`,
  ]
    .filter(Boolean)
    .join(" ");
}

const remains = (r: Replacement) =>
  r.remains.map((one) => `${one.type.replace("_", " ")} ${nameOf(one)}`).join(", ");

export function ReplaceDialog({ host }: { host: string }) {
  const query = useGet<{ replacement: Replacement }>(`${nodeRoute(host)}/replacement`, { every: poll.never });
  const navigate = useNavigate();
  const title = `Replace ${printable(host)}`;
  const plan = query.data?.replacement;
  if (!plan) {
    return (
      <InfoDialog title={title} wide>
        <Loaded query={query}>{() => null}</Loaded>
      </InfoDialog>
    );
  }
  const begin = async (keepNode: boolean) => {
    const replacement = { plan: plan.plan, instant: true, keep_node: keepNode };
    try {
      await api.post(`${nodeRoute(host)}/replace`, { replacement });
    } catch (error) {
      void query.refetch(); // The plan may have changed.
      throw error;
    }
    await navigate("/incident");
  };
  return (
    <FormDialog
      title={title}
      submitLabel="Replace the host"
      danger
      wide
      onSubmit={(v) => begin(v.checked("keep"))}
    >
      <p>The servers return on other hosts in this order, with their IDs, addresses and settings.</p>
      <Table
        label="How the servers return"
        rows={plan.servers.filter(({ state }) => state !== "back")}
        empty="The host has no servers."
        columns={[
          { title: "Server", cell: nameOf },
          { title: "Project", optional: true, cell: (s) => nameOf(s.project) },
          { title: "Returns from", cell: (s) => sources[s.from] },
          {
            title: "Loses",
            cell: (s) => (
              <p className="incident-loss">
                <Message text={loss(s, plan.down_since)} />
              </p>
            ),
          },
        ]}
      />
      {plan.refetched && <p>Standbys fetch their copies on this host again.</p>}
      {plan.remains.length > 0 ? (
        <p>The host stays in the cluster, because it has the only data of: {remains(plan)}.</p>
      ) : (
        <CheckField
          name="keep"
          label="Keep the host in the cluster"
          hint="Otherwise it is removed at the end, and its newer disks can no longer be recovered."
        />
      )}
      <Notice tone="warn">
        <strong>Cut the host's power first.</strong> If it still runs its servers, they will run twice.
      </Notice>
      <CheckField label={`I have made sure that ${printable(host)} is powered off`} required />
    </FormDialog>
  );
}

function outcome(r: Replacement): string {
  const back = r.servers.filter(({ state }) => state === "back" || state === "copying").length;
  const servers = `${back} of ${count(r.servers.length, "server")} ${back === 1 ? "is" : "are"} back.`;
  if (r.status === "running") return `${servers} The cluster continues if you leave this page.`;
  if (r.removed) return `${servers} The host was removed from the cluster.`;
  if (r.remains.length === 0) return `${servers} The host stays in the cluster: ${r.not_removed}.`;
  return `${servers} The host stays in the cluster, because it has the only data of: ${remains(r)}.`;
}

export function ReplacementProgress({ replacement: r }: { replacement: Replacement }) {
  const running = r.status === "running";
  useEffect(refresh, [running]); // The incident below is polled less often, and would contradict the result.
  const end = () => perform(() => api.post(`${nodeRoute(r.node.id)}/end-replacement`));
  const columns: Column<Returning>[] = [
    { title: "Server", cell: (s) => <ObjectLink area="servers" object={s} /> },
    { title: "Project", optional: true, cell: (s) => nameOf(s.project) },
    { title: "Returns from", optional: true, cell: (s) => (s.from === "none" ? "–" : sources[s.from]) },
    {
      title: "Progress",
      cell: (s) => (
        <div className="incident-outlook">
          <Badge tone={states[s.state][0]}>{states[s.state][1]}</Badge>
          <p>{s.why ? <Message text={printable(s.why)} /> : s.stopped && "It stays stopped."}</p>
        </div>
      ),
    },
    { title: "Now on", cell: (s) => <HostLink name={s.host} /> },
  ];
  return (
    <Section
      title={running ? `Replacing ${nameOf(r.node)}` : `The replacement of ${nameOf(r.node)} has ended.`}
      description={<Message text={outcome(r)} />}
      actions={
        <>
          <Button onClick={end}>{running ? "Stop replacing" : "Dismiss"}</Button>
          {!running && (
            <Button variant="primary" onClick={() => perform(addHost)}>
              Add a new host
            </Button>
          )}
        </>
      }
    >
      {r.servers.length > 0 && (
        <Table label="Servers that return" rows={r.servers} empty={null} columns={columns} />
      )}
    </Section>
  );
}
