import { cluster } from "../../api/client";
import type { Schemas } from "../../api/schemas";

export const standbysUrl = `${cluster}/standbys`;
export const standbysPath = "/backups/standbys";

export type Standby = Schemas["Standby"];

/** A standby is known by the name of its project. */
export const projectOf = (of: Pick<Standby, "project_id" | "project_name">) => ({
  id: of.project_id,
  name: of.project_name,
});

export const minute = 60;
export const usualMaxAge = 15 * minute;
