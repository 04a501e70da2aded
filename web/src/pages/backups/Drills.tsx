import { identity } from "../../api/client";
import { useList } from "../../api/query";
import { useSession, type Named } from "../../auth/session";
import { Button, Notice } from "../../components";
import { ObjectLink } from "../../components/objects";
import { drillTag, endDrillAction } from "./running";

/** Reminds an administrator of the drills that have not been ended. */
export function Drills() {
  const { isAdmin, project: own } = useSession();
  const drills = useList<Named>(isAdmin && `${identity}/projects?tags=${drillTag}`, "projects").data;
  return drills?.map((drill) => {
    const { label, run } = endDrillAction(drill, () => undefined);
    const end = drill.id !== own.id && (
      <Button small onClick={run}>
        {label}
      </Button>
    );
    return (
      <Notice key={drill.id} action={end}>
        The drill <ObjectLink area="projects" object={drill} /> uses capacity until it is ended.
      </Notice>
    );
  });
}
