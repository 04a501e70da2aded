import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { checkScreen, createServer, hostileName, login, navigate, suite } from "./support/index.js";
import { click } from "./support/resources.js";
import { awaitStatus, liftQuota, openTab, serversPath } from "./support/servers.js";

suite("the statement and a server's history", { size: 1 }, async (it, { cluster, browser, data }) => {
  const api = data.memberApi;
  await liftQuota(cluster.api, data.project);
  const create = (name) => createServer(api, { name, ...data.template });

  await it("a member reads the project's statement, and exports it with names as text", async (t) => {
    await create("=1+1");
    await create(hostileName);
    const page = await login(t, browser, cluster.url, data.member);
    await navigate(page, "Statement");
    await page.getByRole("table", { name: "Servers" }).getByText(hostileName).first().waitFor();
    assert.equal(await page.getByRole("table", { name: "Projects" }).locator("tbody tr").count(), 1);
    await checkScreen(page, "statement");

    const [download] = await Promise.all([page.waitForEvent("download"), click(page, "Export CSV")]);
    const [header, total, ...lines] = (await readFile(await download.path(), "utf8")).split("\r\n");
    const printed = await cluster.nodes[0].command("project", "usage", "shop", "-o", "csv");
    assert.equal(header, `\ufeff${printed.match(/^month,.*/m)[0]}`);
    assert.match(total, /,shop,project,/);
    for (const text of [lines.join("\n"), printed]) assert.match(text, /,server,[\w-]+,'=1\+1,/);

    await page.getByLabel("Month").selectOption({ index: 2 });
    await page.getByText(/There is no statement for .* The records begin on/).waitFor();
    await checkScreen(page, "statement-too-old", { expectError: true });
  });

  await it("the History tab and both commands tell one story, whose words a search finds", async (t) => {
    const server = await create("storied");
    await api("POST", `/cluster/v1/server-snapshots`, {
      server_snapshot: { server: server.id, name: "first" },
    });
    const page = await login(t, browser, cluster.url, data.admin);
    await page.goto(`/ui/servers/${server.id}`);
    await openTab(page, "History");
    await page.getByText("Server snapshot first is complete.").waitFor();
    await api("POST", `${serversPath}/${server.id}/action`, { "os-stop": null });
    await awaitStatus(api, server.id, "SHUTOFF");
    await page.getByText(`Server storied has stopped. Cause: a request of ${data.member.name}.`).waitFor();
    await checkScreen(page, "server-story");

    const shown = (await page.locator(".event-summary").allTextContents()).reverse();
    for (const command of [
      ["events", "--server", "storied"],
      ["server", "history", server.id],
    ]) {
      const told = JSON.parse(await cluster.nodes[0].command(...command, "-o", "json"));
      assert.deepEqual(
        told.map(({ sentence }) => sentence),
        shown.map((text) => text.slice(0, text.indexOf(".") + 1)),
      );
    }
    await page.getByRole("link", { name: "Search", exact: true }).click();
    await page.getByLabel("Text").fill("has stopped");
    await page.getByText("is complete").waitFor({ state: "detached" });
    await page.getByText("Server storied has stopped.").waitFor();
    await checkScreen(page, "server-story-search");
  });
});
