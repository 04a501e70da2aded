// Helpers for the tests of the server pages.

import { eventually } from "./cluster.js";

export const serversPath = "/compute/v2.1/servers";

export async function showServer(api, id) {
  return (await api("GET", `${serversPath}/${id}`)).server;
}

/** Returns the servers whose names match a regular expression. */
export async function findServers(api, name) {
  return (await api("GET", `${serversPath}/detail?name=${encodeURIComponent(name)}`)).servers;
}

/** Waits until the server has the status and no task, and returns it. */
export function awaitStatus(api, id, status) {
  return eventually(`server ${id} to be ${status}`, async () => {
    const server = await showServer(api, id);
    return server.status === status && !server["OS-EXT-STS:task_state"] && server;
  });
}

export function openTab(page, name) {
  return page.getByRole("navigation", { name: "Server" }).getByRole("link", { name, exact: true }).click();
}

/** Removes the project's limits on servers. */
export function liftQuota(api, project) {
  const quota_set = { instances: -1, cores: -1, ram: -1 };
  return api("PUT", `/compute/v2.1/os-quota-sets/${project.id}`, { quota_set });
}
