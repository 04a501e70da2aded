// The servers that stay off here because another site runs them.

import { withQuery } from "../../api/client";
import { poll, useGet } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import { useSession } from "../../auth/session";
import { listUrl, type Listed } from "../servers/listed";

function reasonOf({ elsewhere, handed_over }: Listed): string {
  if (elsewhere === "standby")
    return "This is a standby's copy of a server that another site runs. It stays off until the standby is activated.";
  if (handed_over) return "This server was handed over to another site, so it is kept off here.";
  return "Another site has taken this server over, so it is kept off here. Both sites keep what they have written.";
}

/** Returns a function that says why a server is kept off, if it is. With an ID, it reads only that server. */
export function useKeptOff(only?: string): (id: string) => string | undefined {
  const { isAdmin } = useSession();
  const filters = { elsewhere: "any", q: only, limit: 1000, all_projects: isAdmin || undefined };
  const every = only ? poll.normal : poll.slow;
  const all = useGet<Schemas["Instances"]>(withQuery(listUrl, filters), { every }).data?.instances;
  return (id) => {
    const server = all?.find((listed) => listed.id === id && listed.elsewhere);
    return server && reasonOf(server);
  };
}
