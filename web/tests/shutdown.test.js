import assert from "node:assert/strict";
import { checkScreen, eventually, login, navigate, submitDialog, suite } from "./support/index.js";

suite("shutdown", {}, async (it, { cluster, browser, data }) => {
  const { id } = data.servers[0];
  const server = async () => (await cluster.api("GET", `/compute/v2.1/servers/${id}`)).server;

  await it("a server gets a start order and a stop that can fail", async (t) => {
    const page = await login(t, browser, cluster.url, data.admin);
    await page.goto(`/ui/servers/${id}`);
    await page.getByRole("button", { name: "Configure" }).click();
    await page.getByLabel("Start order").fill("2");
    await page.getByLabel("Fail the stop").check();
    await checkScreen(page, "power-settings");
    await submitDialog(page);
    await page.getByText("The stop fails").waitFor();
    assert.equal((await server()).metadata["kilonova:start_order"], "2");
  });

  await it("the cluster is shut down and started again", async (t) => {
    const page = await login(t, browser, cluster.url, data.admin);
    await navigate(page, "Hosts");
    await page.getByRole("button", { name: "Shut down" }).click();
    await checkScreen(page, "shutdown-dialog");
    await submitDialog(page);
    await page.getByRole("heading", { name: "The cluster is shut down" }).waitFor();
    assert.equal((await server()).status, "SHUTOFF");
    await checkScreen(page, "shutdown");
    await page.getByRole("button", { name: "Start the cluster" }).click();
    await eventually("the server runs", async () => (await server()).status === "ACTIVE");
  });
});
