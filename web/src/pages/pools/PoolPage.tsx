import type { ReactNode } from "react";
import { useNavigate, useParams } from "react-router";
import { api, withQuery } from "../../api/client";
import { poll, useGet } from "../../api/query";
import {
  Badge,
  LinkButton,
  Loaded,
  Menu,
  Notice,
  openDialog,
  Page,
  perform,
  Properties,
  Section,
  Table,
  type Actions,
} from "../../components";
import { byName, confirmAction, DialogButton } from "../../components/objects";
import { printable } from "../../format";
import { capacityPath } from "../capacity/trend";
import { HostLink } from "../hosts/parts";
import { AddPoolDialog } from "./AddPoolDialog";
import { PoolContents } from "./Contents";
import { DrainPoolDialog, Drains } from "./drains";
import { kindOf, PoolBadge, poolRoute, spaceColumns, type Pool } from "./pool";
import { LunNotices, Paths } from "./san";

/** Returns the actions for a whole pool, or for its part on one host. */
export function usePoolActions(): (pool: Pool, node?: string) => Actions {
  const navigate = useNavigate();
  return (pool, node) => {
    const remove = async () => {
      await api.delete(withQuery(poolRoute(pool.name), { node }));
      if (!node || pool.nodes.length === 1) await navigate("/storage");
    };
    const added = !pool.built_in && pool.kind !== "ceph";
    return [
      added &&
        pool.kind === "dir" &&
        !node && { label: "Add a host", run: () => openDialog(<AddPoolDialog pool={pool} />) },
      !!pool.lun && {
        label: "Grow to the LUN’s size",
        run: () => perform(() => api.post(`${poolRoute(pool.name)}/grow`), "The pool uses all of its LUN."),
      },
      { label: "Drain", run: () => openDialog(<DrainPoolDialog pool={pool.name} node={node} />) },
      added &&
        confirmAction(
          "Remove",
          `Remove ${pool.name}${node ? ` from ${node}` : ""}`,
          "It must hold no disks or snapshots. Its directory or volume group stays.",
          remove,
        ),
    ];
  };
}

function PoolHosts({ pool }: { pool: Pool }) {
  const actions = usePoolActions();
  const local = pool.kind === "dir";
  return (
    <Section title="Hosts">
      <Table
        label="Hosts"
        rows={byName(pool.nodes)}
        empty="No host has this pool."
        actions={local ? (node) => actions(pool, node.name) : undefined}
        columns={[
          { title: "Host", cell: (node) => <HostLink name={node.name} /> },
          {
            title: "Status",
            cell: (node) => (
              <>
                <Badge tone={node.usable ? "good" : "bad"}>{node.usable ? "usable" : "unusable"}</Badge>
                <div className="muted">{printable(node.problem)}</div>
              </>
            ),
          },
          pool.nodes.some(({ path }) => path) && {
            title: "Path",
            optional: true,
            cell: (node) => <code>{printable(node.path)}</code>,
          },
          !!pool.lun && { title: "Paths", cell: (node) => <Paths paths={node.paths} /> },
          local && {
            title: "Snapshots",
            optional: true,
            cell: (node) => (node.reflinks ? "Instant" : "Copied"),
          },
          ...(local ? spaceColumns : []),
        ]}
      />
    </Section>
  );
}

export function PoolPage() {
  const { name = "" } = useParams();
  const query = useGet<{ storage_pool: Pool }>(poolRoute(name), { every: poll.fast });
  const actions = usePoolActions();
  const shown = query.data?.storage_pool;
  return (
    <Page
      title={printable(name)}
      parent={{ label: "Storage", to: "/storage" }}
      status={shown && <PoolBadge pool={shown} />}
      actions={
        shown && (
          <Menu label="Actions" actions={actions(shown)}>
            Actions
          </Menu>
        )
      }
    >
      <Loaded query={query}>
        {({ storage_pool: pool }) => (
          <>
            <Drains pool={pool.name} />
            {pool.missing_on && (
              <Notice tone="warn">
                <p>
                  The pool is missing on {printable(pool.missing_on.join(", "))}, so its disks cannot move or
                  fail over there.
                </p>
                <DialogButton small dialog={<AddPoolDialog pool={pool} />}>
                  Add a host
                </DialogButton>
              </Notice>
            )}
            {pool.lun && <LunNotices lun={pool.lun} />}
            <Section
              boxed
              title="Details"
              actions={<LinkButton to={capacityPath({ pool: pool.name })}>Trends</LinkButton>}
            >
              <Properties
                items={[
                  ["Kind", kindOf(pool)],
                  ...(pool.lun ? [["LUN", printable(pool.lun.wwid)] as [string, ReactNode]] : []),
                  ["Volume type", printable(pool.volume_type)],
                  ...spaceColumns.map(({ title, cell }): [string, ReactNode] => [title, cell(pool)]),
                ]}
              />
            </Section>
            <PoolHosts pool={pool} />
            {pool.nodes.length > 0 && <PoolContents pool={pool} />}
          </>
        )}
      </Loaded>
    </Page>
  );
}
