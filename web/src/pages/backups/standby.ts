import { cluster } from "../../api/client";
import type { Schemas } from "../../api/schemas";

export const standbysUrl = `${cluster}/standbys`;
export const standbysPath = "/backups/standbys";

export type Standby = Schemas["Standby"];

/** A standby is known by the name of its project. */
export const projectOf = (standby: Standby) => ({ id: standby.project_id, name: standby.project_name });
