// Helpers for the tests of the server pages.

import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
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

/** Opens a tab of a server, or a view of its Console tab. */
export async function openTab(page, name) {
  const follow = (list, link) =>
    page.getByRole("navigation", { name: list }).getByRole("link", { name: link, exact: true }).click();
  if (!["Screen", "Serial console", "Boot log"].includes(name)) return follow("Server", name);
  await follow("Server", "Console");
  await follow("Views", name);
}

/** Unfolds the create form's further fields. */
export function openAdvanced(page) {
  return page.getByText("Advanced", { exact: true }).click();
}

/** Removes the project's limits on servers. */
export function liftQuota(api, project) {
  const quota_set = { instances: -1, cores: -1, ram: -1 };
  return api("PUT", `/compute/v2.1/os-quota-sets/${project.id}`, { quota_set });
}

/** Returns the content of a small ISO image. */
export function isoData(name) {
  const data = Buffer.alloc(1 << 16, name);
  data.fill(0, 0, 0x8000).write("\x01CD001\x01", 0x8000, "latin1");
  return data;
}

/** Uploads a small ISO image, and returns it. */
export async function addIso(api, name, attributes) {
  const format = { disk_format: "iso", container_format: "bare" };
  const iso = await api("POST", "/image/v2/images", { name, ...format, ...attributes });
  await api("PUT", `/image/v2/images/${iso.id}/file`, isoData(name), {
    "Content-Type": "application/octet-stream",
  });
  return iso;
}

/** Adds a backup target in a directory that goes with the cluster. */
export function addBackupTarget(cluster) {
  const dir = fs.mkdtempSync(path.join(path.dirname(cluster.nodes[0].dir), "backups-"));
  return cluster.nodes[0].command("backup", "target", "add", "vault", "--dir", dir);
}

/** Waits until the server has a backup or a snapshot that is available, and returns it. */
export function awaitSaved(api, kind, id) {
  return eventually(`${kind} of server ${id}`, async () => {
    const [list] = Object.values(await api("GET", `/cluster/v1/${kind}?server=${id}`));
    return list.find(({ status }) => status === "available");
  });
}

/** Waits until the server's newest action matches, and checks that it succeeded. */
export async function awaitAction(api, id, pattern) {
  const newest = async () =>
    (await api("GET", `${serversPath}/${id}/os-instance-actions`)).instanceActions[0];
  await eventually(`the action ${pattern}`, async () => pattern.test((await newest()).action));
  const server = await awaitStatus(api, id, "ACTIVE");
  assert.equal((await newest()).message, null);
  return server;
}
