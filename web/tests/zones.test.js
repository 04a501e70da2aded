import assert from "node:assert/strict";
import { checkScreen, createServer, login, navigate, submitDialog, suite } from "./support/index.js";

const flagsOf = (i) => [`--zone=room-${"aab"[i]}`];

suite("two rooms", { flagsOf }, async (it, { cluster, browser, data }) => {
  const metadata = { "kilonova:ha": "true", "kilonova:replicas": "2" };
  const db = await createServer(data.memberApi, { ...data.template, name: "db", metadata });

  await it("the overview says what the loss of each room would cost", async (t) => {
    const page = await login(t, browser, cluster.url, data.admin);
    const room = (name) => page.locator(".zone").filter({ hasText: name });
    await room("room-a").getByText("If this zone is lost: The cluster would lose its quorum").waitFor();
    await room("room-b").getByText("If this zone is lost").waitFor();
    assert.equal(await room("room-a").getByRole("listitem").count(), 2);
    assert.doesNotMatch(await room("room-b").textContent(), /lose its quorum/);
    await checkScreen(page, "overview-zones");
  });

  await it("the settings show what the cluster survives, and change it", async (t) => {
    await cluster.nodes[0].command("cluster", "settings", "--survive", "zone");
    const page = await login(t, browser, cluster.url, data.admin);
    await navigate(page, "Settings");
    await page.getByRole("definition").getByText("A zone", { exact: true }).waitFor();
    await page.getByRole("button", { name: "Edit Placement" }).click();
    await submitDialog(page, { "A host": true });
    assert.equal((await cluster.api("GET", "/cluster/v1/settings")).settings.survive, "host");
  });

  await it("a server's header has its system, address, size and host on every tab", async (t) => {
    const page = await login(t, browser, cluster.url, data.admin);
    await page.goto(`/ui/servers/${db.id}/history`);
    const facts = page.locator(".server-facts dd");
    await facts.getByText("debian-12").waitFor();
    const { server } = await cluster.api("GET", `/compute/v2.1/servers/${db.id}`);
    const place = `${server["OS-EXT-SRV-ATTR:host"]} in ${server["OS-EXT-AZ:availability_zone"]}`;
    const address = server.addresses.backend[0].addr;
    assert.deepEqual(await facts.allTextContents(), [
      "debian-12",
      address,
      "2 vCPUs",
      "2 GiB",
      "20 GiB",
      place,
    ]);
  });
});
