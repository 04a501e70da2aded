import { useSearchParams } from "react-router";
import { identity } from "../api/client";
import { poll, useList } from "../api/query";
import { useSession, type Named } from "../auth/session";
import { CheckField } from "./fields";
import { lookUp, ObjectLink } from "./objects";
import type { Column } from "./Table";

/**
 * Says which projects a list shows: the current one, or all if an administrator asks for that. The
 * choice is kept in the page's address.
 */
export function useProjectScope() {
  const { isAdmin, project } = useSession();
  const [params, setParams] = useSearchParams();
  const all = isAdmin && params.get("projects") === "all";
  const projects = useList<Named>(all && `${identity}/projects`, "projects", { every: poll.slow }).data;
  return {
    /** The project to filter by. It is undefined for all projects. */
    projectId: all ? undefined : project.id,
    /** Whether to show an object of this project. For other roles, the API has decided that. */
    shows: (owner: string | null) => all || !isAdmin || owner === project.id,
    toggle: isAdmin && (
      <CheckField
        label="All projects"
        checked={all}
        onChange={({ target }) => setParams(target.checked ? { projects: "all" } : {}, { replace: true })}
      />
    ),
    column: <T,>(owner: (row: T) => string | null): Column<T> | false =>
      all && {
        title: "Project",
        cell: (row) => {
          const id = owner(row);
          return id && <ObjectLink area="projects" object={lookUp(projects, id)} />;
        },
      },
  };
}

/** Returns a function that says whether the user may change an object of the given project. */
export function useMayChange(): (owner: string | null) => boolean {
  const { isAdmin, canWrite, project } = useSession();
  return (owner) => isAdmin || (canWrite && owner === project.id);
}
