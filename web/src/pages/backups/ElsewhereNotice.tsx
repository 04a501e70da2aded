import { Link } from "react-router";
import { useSession } from "../../auth/session";
import { Notice } from "../../components";
import { useKeptOff } from "./keptOff";
import { standbysPath } from "./standby";

/** Says why a stopped server cannot be started, if another cluster runs it. */
export function ElsewhereNotice({ server }: { server: string }) {
  const { isAdmin } = useSession();
  const reason = useKeptOff(server)(server);
  if (!reason) return null;
  return (
    <Notice tone="warn">
      {reason}{" "}
      {isAdmin ? (
        <Link to={standbysPath}>Decide where it runs</Link>
      ) : (
        "An administrator decides where it runs."
      )}
    </Notice>
  );
}
