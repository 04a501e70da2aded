import { api } from "../../api/client";
import {
  Badge,
  FormDialog,
  Loaded,
  Menu,
  openDialog,
  Properties,
  Section,
  Table,
  TextField,
  type Actions,
  type FormValues,
} from "../../components";
import { confirmAction, DialogButton } from "../../components/objects";
import { nameOf, printable } from "../../format";
import { poolsUrl, useCephPools, type CephPool } from "./model";

type CephNode = CephPool["nodes"][number];

function PoolDialog({ pool }: { pool?: CephPool }) {
  const save = async (v: FormValues) => {
    const access = {
      // A comma within brackets separates the addresses of one monitor.
      monitors: v.text("monitors").match(/(?:\[[^\]]*\]+|[^\s,;])+/g) ?? [],
      user: v.text("user"),
      key: v.optional("key"),
    };
    const changes = v.edits(access);
    if (pool) return changes && api.patch(`${poolsUrl}/${pool.id}`, { ceph_pool: changes });
    const layout = {
      pool: v.text("pool"),
      data_pool: v.optional("data"),
      namespace: v.optional("namespace"),
    };
    return api.post(poolsUrl, { ceph_pool: { name: v.text("name"), ...layout, ...access } });
  };
  return (
    <FormDialog
      title={pool ? `Edit ${nameOf(pool)}` : "Add a Ceph pool"}
      submitLabel={pool ? "Save" : "Add"}
      success={pool ? "Saved the pool." : "Added the pool, and a volume type with its name."}
      onSubmit={save}
    >
      <p className="muted">
        {pool && "Keep the old monitors and key valid until the running servers were restarted or migrated. "}
        The pool is tried first, which can take 45 seconds.
      </p>
      {!pool && (
        <div className="field-row">
          <TextField label="Name" name="name" required hint="Its volume type gets this name." />
          <TextField label="Pool in Ceph" name="pool" required />
        </div>
      )}
      <TextField
        label="Monitors"
        name="monitors"
        required
        defaultValue={pool?.monitors.join(", ")}
        hint="Such as 10.0.0.1, 10.0.0.2:3300"
      />
      <TextField label="Ceph user" name="user" required defaultValue={pool?.user ?? "kilonova"} />
      <TextField
        label="Key"
        name="key"
        type="password"
        autoComplete="new-password"
        required={!pool}
        hint={pool ? "Leave it empty to keep the present one." : "From: ceph auth get-key client.kilonova"}
      />
      {!pool && (
        <details>
          <summary>More options</summary>
          <div className="field-row">
            <TextField label="Data pool" name="data" hint="An erasure-coded pool for the data." />
            <TextField label="Namespace" name="namespace" hint="Needs libvirt 11.6 on the hosts." />
          </div>
        </details>
      )}
    </FormDialog>
  );
}

function Access({ node }: { node: CephNode }) {
  if (node.fence)
    return <Badge tone="bad">{node.fence === "active" ? "fenced" : `fence: ${node.fence}`}</Badge>;
  return node.reaches ? <Badge tone="good">reaches the pool</Badge> : <Badge tone="warn">no access</Badge>;
}

function Pool({ pool }: { pool: CephPool }) {
  const url = `${poolsUrl}/${pool.id}`;
  // A fence is lifted through a pool, so the last pool of a Ceph cluster has to stay for that.
  const isLast = useCephPools().data?.every(({ id, fsid }) => id === pool.id || fsid !== pool.fsid);
  const fenced = isLast && pool.nodes.find(({ fence }) => fence && fence !== "required");
  const actions: Actions = [
    { label: "Edit", run: () => openDialog(<PoolDialog pool={pool} />) },
    {
      ...confirmAction(
        "Remove",
        "Remove Ceph pool",
        `Remove ${nameOf(pool)} and its volume type? It must have no volumes or snapshots. The pool stays in Ceph.`,
        () => api.delete(url),
      ),
      disabled: fenced && `Lift the fence of ${nameOf(fenced)} first.`,
    },
  ];
  const unfence = (node: CephNode) =>
    confirmAction(
      "Lift the fence",
      `Lift the fence of ${nameOf(node)}`,
      "Power the host off or reboot it first. A guest that still runs on it overwrites its volumes.",
      () => api.post(`${url}/nodes/${node.id}/unfence`),
    );
  return (
    <Section
      boxed
      title={nameOf(pool)}
      actions={<Menu label={`Actions for ${nameOf(pool)}`} actions={actions} />}
    >
      <Properties
        items={[
          ["Pool in Ceph", printable(pool.pool)],
          !!pool.data_pool && ["Data pool", printable(pool.data_pool)],
          !!pool.namespace && ["Namespace", printable(pool.namespace)],
          ["Monitors", printable(pool.monitors.join(", "))],
          ["Ceph user", printable(pool.user)],
          ["Ceph cluster", <code>{pool.fsid}</code>],
        ]}
      />
      <Table
        label={`Hosts of ${nameOf(pool)}`}
        rows={pool.nodes}
        empty="No host has tried the pool yet."
        actions={(node) => [(!!node.fence || (!node.reaches && !!node.addresses?.length)) && unfence(node)]}
        columns={[
          { title: "Host", cell: (node) => `${nameOf(node)}${node.removed ? " (removed)" : ""}` },
          {
            title: "Access",
            cell: (node) => (
              <>
                <Access node={node} />
                <div className="muted">{printable(node.problem)}</div>
              </>
            ),
          },
          { title: "Addresses", optional: true, cell: (node) => node.addresses?.join(", ") },
        ]}
      />
    </Section>
  );
}

export function CephPools() {
  return (
    <Section
      title="Ceph pools"
      description="Servers on Ceph migrate without copying their disks, and can fail over."
      actions={
        <DialogButton variant="primary" dialog={<PoolDialog />}>
          Add a Ceph pool
        </DialogButton>
      }
    >
      <Loaded query={useCephPools()}>
        {(pools) =>
          pools.length > 0 ? (
            pools.map((pool) => <Pool key={pool.id} pool={pool} />)
          ) : (
            <div className="empty">
              No pool is registered. You need an existing Ceph cluster, and the packages ceph-common and
              qemu-block-extra on each host.
            </div>
          )
        }
      </Loaded>
    </Section>
  );
}
