import { Link, Navigate, Route, Routes } from "react-router";
import { cluster } from "../../../api/client";
import { poll, useGet } from "../../../api/query";
import { useSession } from "../../../auth/session";
import { Button, Loaded, Menu, Notice, Page, Tabs, type Action } from "../../../components";
import { nameOf, printable } from "../../../format";
import { UsageGraphs } from "../../usage/UsageGraphs";
import { useServerActions } from "../actions";
import { Console } from "../console/Console";
import { ServerStatus } from "../display";
import { serverPath, useHostIsDown, type Server } from "../server";
import { BootLog } from "./BootLog";
import { History, LastFailure } from "./History";
import { Placement } from "./Placement";
import { Ports } from "./Ports";
import { Summary } from "./Summary";
import { Volumes } from "./Volumes";

/** The actions that get a button beside the menu. A state has at most one that brings the server back. */
const prominent = ["Start", "Unpause", "Resume", "Unshelve", "Unrescue", "Restore", "Confirm resize"];

export function ServerPage({ id }: { id: string }) {
  const query = useGet<{ server: Server }>(serverPath(id), { every: poll.fast });
  const actionsFor = useServerActions();
  const server = query.data?.server;
  // After an error, the state and the actions that it allows are not known.
  const current = query.error ? undefined : server;
  return (
    <Page
      title={server ? nameOf(server) : "Server"}
      parent={{ label: "Servers", to: "/servers" }}
      status={current && <ServerStatus server={current} />}
      description={server?.description && printable(server.description)}
      actions={current && <ActionButtons status={current.status} actions={actionsFor(current)} />}
    >
      <Loaded query={query}>
        {({ server }) => (
          <>
            <Notices server={server} />
            <ServerTabs server={server} />
          </>
        )}
      </Loaded>
    </Page>
  );
}

function ActionButtons({ status, actions }: { status: string; actions: Action[] }) {
  const button = (labels: string[], variant?: "primary") => {
    const action = actions.find(({ label }) => labels.includes(label));
    return (
      action && (
        <Button variant={variant} disabled={!!action.disabled} onClick={action.run}>
          {action.label}
        </Button>
      )
    );
  };
  return (
    <>
      {button(prominent, "primary")}
      {status !== "ERROR" && button(["Stop", "Revert resize"])}
      <Menu label="Server actions" actions={actions}>
        Actions
      </Menu>
    </>
  );
}

function Notices({ server }: { server: Server }) {
  const host = server["OS-EXT-SRV-ATTR:host"];
  const { fault } = server;
  const hostIsDown = useHostIsDown(server);
  return (
    <>
      {hostIsDown && (
        <Notice tone="warn">
          Its host {host && <Link to={`/hosts/${encodeURIComponent(host)}`}>{host}</Link>} does not answer, so
          the server is probably not running. The status is the last one that the host reported.
        </Notice>
      )}
      {fault ? (
        <Notice tone="bad">
          <strong>{printable(fault.message)}</strong>
          {fault.details
            ?.split("\n")
            .filter((line) => !fault.message.includes(line))
            .map((line, i) => (
              <p key={i}>{printable(line)}</p>
            ))}
        </Notice>
      ) : (
        <LastFailure server={server} />
      )}
      {server.status === "VERIFY_RESIZE" && (
        <Notice>
          The server was resized or moved. Its old disks are kept until the change is confirmed or reverted.
        </Notice>
      )}
      {server.status === "SOFT_DELETED" && (
        <Notice>The server was deleted. It can be restored for a limited time.</Notice>
      )}
    </>
  );
}

function ServerTabs({ server }: { server: Server }) {
  const { isAdmin, canWrite } = useSession();
  const base = `/servers/${server.id}`;
  const tabs = [
    { label: "Summary", path: "", content: <Summary server={server} /> },
    {
      label: "Graphs",
      path: "/graphs",
      content: (
        <UsageGraphs
          path={`${cluster}/instances/${server.id}/usage`}
          totals={{ memory: server.flavor.ram * 2 ** 20 }}
        />
      ),
    },
    canWrite && {
      label: "Console",
      path: "/console",
      content: <Console key="vnc" server={server} kind="vnc" />,
    },
    canWrite && {
      label: "Serial console",
      path: "/serial",
      content: <Console key="serial" server={server} kind="serial" />,
    },
    canWrite && { label: "Boot log", path: "/log", content: <BootLog server={server} /> },
    { label: "Volumes", path: "/volumes", content: <Volumes server={server} /> },
    { label: "Ports", path: "/ports", content: <Ports server={server} /> },
    { label: "History", path: "/history", content: <History server={server} /> },
    isAdmin && { label: "Placement", path: "/placement", content: <Placement server={server} /> },
  ].filter((tab) => !!tab);
  return (
    <>
      <Tabs label="Server" tabs={tabs.map(({ label, path }) => ({ label, to: base + path }))} />
      <Routes>
        {tabs.map(({ path, content }) => (
          <Route key={path} path={path || "/"} element={content} />
        ))}
        <Route path="*" element={<Navigate to={base} replace />} />
      </Routes>
    </>
  );
}
