import { Link, Navigate, Route, Routes, useMatch } from "react-router";
import { withQuery } from "../../../api/client";
import { poll, useGet } from "../../../api/query";
import type { Schemas } from "../../../api/schemas";
import { useSession } from "../../../auth/session";
import { Anchor, Button, Loaded, Menu, Message, Notice, Page, Tabs } from "../../../components";
import { nameOf, printable } from "../../../format";
import { ElsewhereNotice } from "../../backups/ElsewhereNotice";
import { RestoreNotice } from "../../backups/running";
import { MoveNotice } from "../../pools/moves";
import { ActionButton, useServerActions } from "../actions";
import { ConsoleWindow, openConsoleWindow } from "../console/ConsoleWindow";
import { ServerStatus } from "../display";
import { deletedStatus, listUrl } from "../listed";
import { misspelling } from "../metadataKeys";
import { serverPath, useHostIsDown, type Server } from "../server";
import { Backups } from "./Backups";
import { ConsoleTab } from "./ConsoleTab";
import { Hardware } from "./Hardware";
import { ServerFacts, ServerMark } from "./Header";
import { History, LastFailure } from "./History";
import { OperatorSummary } from "./OperatorSummary";
import { Placement } from "./Placement";
import { Snapshots } from "./Snapshots";
import { Summary } from "./Summary";

/** The actions that get a button beside the menu. A state has at most one that brings the server back. */
const prominent = [
  "Start",
  "Unpause",
  "Resume",
  "Unarchive",
  "Leave rescue mode",
  "Restore",
  "Confirm resize",
];

export function ServerPage({ id }: { id: string }) {
  const query = useGet<{ server: Server }>(serverPath(id), { every: poll.fast });
  const { operates, onlyServers } = useSession();
  const inWindow = useMatch("/servers/:id/window");
  if (inWindow && operates({ id }))
    return <Loaded query={query}>{(data) => <ConsoleWindow {...data} />}</Loaded>;
  const server = query.data?.server;
  // After an error, the state and the actions that it allows are not known.
  const current = query.error ? undefined : server;
  return (
    <Page
      title={server ? nameOf(server) : "Server"}
      parent={{ label: "Servers", to: "/servers" }}
      icon={server && <ServerMark server={server} />}
      status={current && <ServerStatus server={current} />}
      actions={current && <ActionButtons server={current} />}
    >
      <Loaded query={query}>
        {({ server }) => (
          <>
            <ServerFacts server={server} />
            <Notices server={server} />
            {server.status === "SHUTOFF" && <ElsewhereNotice server={server.id} />}
            {!onlyServers && <RestoreNotice server={server} />}
            {!onlyServers && <MoveNotice server={server.id} />}
            <ServerTabs server={server} />
          </>
        )}
      </Loaded>
    </Page>
  );
}

function ActionButtons({ server }: { server: Server }) {
  const { operates } = useSession();
  const actions = useServerActions()(server);
  const usual = server.status === "ERROR" ? [] : ["Stop", "Revert resize", "Live migrate"];
  const plain = useHostIsDown(server) ? ["Evacuate"] : usual;
  return (
    <>
      {prominent.map((label) => (
        <ActionButton key={label} variant="primary" server={server} label={label} />
      ))}
      {operates(server) && <Button onClick={() => openConsoleWindow(server)}>Open console</Button>}
      {plain.map((label) => (
        <ActionButton key={label} server={server} label={label} />
      ))}
      <Menu label="Server actions" actions={actions}>
        Actions
      </Menu>
    </>
  );
}

/** Nova's fault has no field for a remedy, but it has the IDs of the deleted servers that are in the way. */
function FaultMessage({ message }: { message: string }) {
  const { canWrite } = useSession();
  const deleted = useGet<Schemas["Instances"]>(canWrite && withQuery(listUrl, { status: deletedStatus }));
  const held = deleted.data?.instances.some(({ id }) => message.includes(id));
  return (
    <strong>
      <Message text={printable(message)} remedy={held ? { action: "erase_deleted" } : undefined} />
    </strong>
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
          <FaultMessage message={fault.message} />
          {fault.details
            ?.split("\n")
            .filter((line) => !fault.message.includes(line))
            .map((line, i) => (
              <p key={i}>
                <Message text={printable(line)} />
              </p>
            ))}
        </Notice>
      ) : (
        <LastFailure server={server} />
      )}
      {Object.keys(server.metadata)
        .filter(misspelling)
        .map((key) => (
          <Notice key={key} tone="warn">
            {misspelling(key)}
          </Notice>
        ))}
      {server.status === "VERIFY_RESIZE" && (
        <Notice>The server was resized or moved. It waits until you confirm or revert the change.</Notice>
      )}
      {server.status === "SOFT_DELETED" && (
        <Notice>
          The server was deleted. It can be restored while it is in the{" "}
          <Link to="/recycle-bin">recycle bin</Link>.
        </Notice>
      )}
    </>
  );
}

function ServerTabs({ server }: { server: Server }) {
  const { isAdmin, operates, onlyServers } = useSession();
  const base = `/servers/${server.id}`;
  const tabs = [
    {
      label: "Summary",
      path: "",
      content: onlyServers ? <OperatorSummary server={server} /> : <Summary server={server} />,
    },
    operates(server) && {
      label: "Console",
      path: "/console",
      others: ["/serial", "/log"],
      content: <ConsoleTab server={server} />,
    },
    !onlyServers && { label: "Hardware", path: "/hardware", content: <Hardware server={server} /> },
    !onlyServers && { label: "Snapshots", path: "/snapshots", content: <Snapshots server={server} /> },
    !onlyServers && { label: "Backups", path: "/backups", content: <Backups server={server} /> },
    {
      label: "History",
      path: "/history",
      content: (
        <>
          <History server={server} />
          {isAdmin && (
            <Anchor id="placement">
              <Placement server={server} />
            </Anchor>
          )}
        </>
      ),
    },
  ].filter((tab) => !!tab);
  return (
    <>
      <Tabs
        label="Server"
        tabs={tabs.map(({ label, path, others }) => ({
          label,
          to: base + path,
          others: others?.map((other) => base + other),
        }))}
      />
      <Routes>
        {tabs.flatMap(({ path, others = [], content }) =>
          [path, ...others].map((one) => <Route key={one} path={one || "/"} element={content} />),
        )}
        <Route path="*" element={<Navigate to={base} replace />} />
      </Routes>
    </>
  );
}
