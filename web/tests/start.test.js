import assert from "node:assert/strict";
import { checkScreen, login, submitDialog, suite } from "./support/index.js";
import { click, emptyQcow2, file, publicKey } from "./support/resources.js";

suite("first steps", { size: 1, empty: true }, async (it, { cluster, browser }) => {
  await it("the guide leads from an empty cluster to a running server", async (t) => {
    const page = await login(t, browser, cluster.url, cluster.admin);
    await page.goto("/ui/start");
    const step = (name) => page.getByRole("listitem", { name, exact: true });
    const done = (name) => step(name).getByText("Done", { exact: true }).waitFor();
    const take = async (name, button, values) => {
      await click(step(name), button);
      await submitDialog(page, values);
    };

    await take("Network", "Create network");
    await done("Network");
    await take("External access", "Create external network", {
      "Address range": "203.0.113.0/24",
      "DNS servers": "203.0.113.1",
      "First address to assign": "203.0.113.100",
      "Last address to assign": "203.0.113.199",
    });
    await take("External access", "Create router", {
      "External network": "public",
      Subnet: "private (10.10.0.0/24)",
    });
    await done("External access");

    await click(step("Image"), "Upload file");
    await page.getByLabel("File", { exact: true }).setInputFiles(file("linux.img", emptyQcow2()));
    await submitDialog(page, { "Login user": "debian" });
    await done("Image");
    await take("Flavors", "Add default flavors");
    await done("Flavors");
    await take("SSH key", "Add SSH key", { "Public key": publicKey() });
    await done("SSH key");
    await take("SSH and ping", "Allow SSH and ping");
    await done("SSH and ping");
    await take("Quota", "Lift quota");
    await done("Quota");
    await take("Recycle bin", "Turn on");
    await done("Recycle bin");
    assert.equal((await cluster.api("GET", "/cluster/v1/settings")).settings.recycle_bin, "24h0m0s");
    const { limits } = await cluster.api("GET", "/compute/v2.1/limits");
    assert.deepEqual([limits.absolute.maxTotalInstances, limits.absolute.maxTotalCores], [-1, -1]);
    assert.equal((await cluster.api("GET", "/image/v2/images")).images[0].visibility, "public");
    await take("First server", "Create server", { Flavor: "tiny (1 vCPU, 512 MiB memory, 5 GiB disk)" });
    await take("First server", "Add floating IP");

    const command = await page
      .getByLabel("Command to log in")
      .filter({ hasText: "@203.0.113." })
      .textContent();
    const { servers } = await cluster.api("GET", "/compute/v2.1/servers/detail");
    assert.deepEqual(
      servers.map((s) => [s.name, s.status, s.key_name]),
      [["server-1", "ACTIVE", "admin"]],
    );
    const floating = servers[0].addresses.private.find((a) => a["OS-EXT-IPS:type"] === "floating");
    assert.equal(command, `ssh debian@${floating.addr}`);
    const { security_group_rules: rules } = await cluster.api(
      "GET",
      "/network/v2.0/security-group-rules?remote_ip_prefix=0.0.0.0/0",
    );
    assert.deepEqual(rules.map((r) => `${r.direction} ${r.protocol} ${r.port_range_max}`).sort(), [
      "ingress icmp null",
      "ingress tcp 22",
    ]);
    await checkScreen(page, "start-done");

    // The API allows line breaks in a property, but a command must not get them.
    await cluster.api(
      "PATCH",
      `/image/v2/images/${servers[0].image.id}`,
      [{ op: "add", path: "/os_admin_user", value: "x\necho injected\n" }],
      { "Content-Type": "application/openstack-images-v2.1-json-patch" },
    );
    await page.getByText(`ssh USER@${floating.addr}`, { exact: true }).waitFor();
  });
});
