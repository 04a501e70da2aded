import { NavLink, useLocation } from "react-router";
import { Console } from "../console/Console";
import type { Server } from "../server";
import { BootLog } from "./BootLog";

const views = { console: "Screen", serial: "Serial console", log: "Boot log" };

/** Shows the view that the last part of the address names. */
export function ConsoleTab({ server }: { server: Server }) {
  const view = useLocation().pathname.split("/")[3];
  const kind = view === "serial" ? "serial" : "vnc";
  const choice = (
    <nav className="segments" aria-label="Views">
      {Object.entries(views).map(([path, label]) => (
        <NavLink key={path} className="button small quiet" to={`/servers/${server.id}/${path}`}>
          {label}
        </NavLink>
      ))}
    </nav>
  );
  if (view !== "log") return <Console key={kind} server={server} kind={kind} choice={choice} />;
  return (
    <>
      <div className="row console-tools">{choice}</div>
      <BootLog server={server} />
    </>
  );
}
