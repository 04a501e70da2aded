import { Link } from "react-router";
import { withQuery } from "../../api/client";
import { useGet } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import { useSession } from "../../auth/session";
import { Notice } from "../../components";
import { listUrl, type Listed } from "../servers/listed";
import { standbysPath } from "./standby";

function reasonOf({ elsewhere, handed_over }: Listed): string {
  if (elsewhere === "standby")
    return "This is a standby's copy of a server that another site runs. It stays off until the standby is activated.";
  if (handed_over) return "This server was handed over to another site, so it is kept off here.";
  return "Another site has taken this server over, so it is kept off here. Both sites keep what they have written.";
}

/** Says why a stopped server cannot be started, if another cluster runs it. */
export function ElsewhereNotice({ server }: { server: string }) {
  const { isAdmin } = useSession();
  const path = withQuery(listUrl, { q: server, all_projects: isAdmin ? "true" : undefined });
  const listed = useGet<Schemas["Instances"]>(path).data?.instances.find(({ id }) => id === server);
  if (!listed?.elsewhere) return null;
  return (
    <Notice tone="warn">
      {reasonOf(listed)}{" "}
      {isAdmin ? (
        <Link to={standbysPath}>Decide where it runs</Link>
      ) : (
        "An administrator decides where it runs."
      )}
    </Notice>
  );
}
