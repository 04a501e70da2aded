import { useState } from "react";
import { Button, Menu, toast } from "../../../components";
import { nameOf } from "../../../format";
import { useServerActions } from "../actions";
import { ServerStatus } from "../display";
import type { Server } from "../server";
import { Console } from "./Console";
import type { ConsoleKind } from "./viewer";

/** Opens a server's console in a window of its own, or brings that window to the front. */
export function openConsoleWindow(server: Server): void {
  const opened = open(
    `/ui/servers/${server.id}/window`,
    `console-${server.id}`,
    "popup,width=1060,height=900",
  );
  if (opened) opened.focus();
  else toast("The browser blocked the console's window. Allow pop-ups, or use the Console tab.", "bad");
}

/** The whole content of that window. Its style hides the navigation. */
export function ConsoleWindow({ server }: { server: Server }) {
  const [kind, setKind] = useState<ConsoleKind>("vnc");
  const power = useServerActions()(server).filter(({ group }) => group === "Power");
  return (
    <div className="console-window">
      <title>{`${nameOf(server)} · Console`}</title>
      <div className="row">
        <h1>{nameOf(server)}</h1>
        <ServerStatus server={server} />
        <Button onClick={() => setKind(kind === "vnc" ? "serial" : "vnc")}>
          {kind === "vnc" ? "Serial console" : "Screen"}
        </Button>
        <Menu label="Power" actions={power.map((action) => ({ ...action, group: undefined }))}>
          Power
        </Menu>
      </div>
      <Console key={kind} server={server} kind={kind} />
    </div>
  );
}
