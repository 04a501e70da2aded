import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import https from "node:https";
import { json } from "node:stream/consumers";
import { checkScreen, choose, login, navigate, submitDialog, suite } from "./support/index.js";
import { certificateAndKey } from "./support/resources.js";

const uuid = "00112233-4455-6677-8899-aabbccddeeff";

async function startRedfish(t) {
  const { certificate, key } = certificateAndKey();
  const system = { UUID: uuid, PowerState: "On", Actions: { "#ComputerSystem.Reset": { target: "/reset" } } };
  const bmc = { system, status: 200, fingerprint: new X509Certificate(certificate).fingerprint256 };
  const server = https.createServer({ cert: certificate, key }, async (request, response) => {
    if (request.method === "POST") system.PowerState = (await json(request)).ResetType;
    response.writeHead(bmc.status).end(JSON.stringify(system));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  bmc.address = `https://127.0.0.1:${server.address().port}/redfish/v1/Systems/1`;
  return bmc;
}

suite("bmc", {}, async (it, { cluster, browser, data }) => {
  await it("a BMC is set, has an outage, confirms that its host is off, and powers it on", async (t) => {
    const bmc = await startRedfish(t);
    const page = await login(t, browser, cluster.url, data.admin);
    await navigate(page, "Hosts");
    await page.getByRole("heading", { name: "Hosts", level: 1 }).waitFor();
    await page.getByRole("link", { name: "node3" }).click();
    await page.getByRole("button", { name: "Set BMC" }).click();
    await page.getByLabel("Address").fill(bmc.address);
    await checkScreen(page, "host-bmc-set");
    await submitDialog(page, {
      User: "fence",
      Password: "secret",
      "Certificate fingerprint": bmc.fingerprint,
      "System UUID": uuid,
    });
    await page.getByText("Power is on").waitFor();

    // Somebody else changes the policy while the dialog is open.
    const url = "/cluster/v1/nodes/node3/bmc";
    const access = { address: bmc.address, user: "fence", password: "secret", fingerprint: bmc.fingerprint };
    await choose(page, "Manage BMC", "Change");
    await cluster.api("PUT", url, { bmc: { ...access, system_uuid: uuid, power_off: "never" } });
    await submitDialog(page, { Password: "secret", "System UUID": uuid, "After a silence of": "7 min" });
    const { power_off: policy, delay } = (await cluster.api("GET", url)).bmc;
    assert.deepEqual([policy, delay], ["never", "7m0s"]);

    bmc.status = 503;
    await choose(page, "Manage BMC", "Check now");
    await page.getByText(/HTTP status 503/).waitFor();
    bmc.status = 200;

    await cluster.nodes[2].kill();
    bmc.system.PowerState = "Off";
    await page.getByText(/was confirmed to be off/).waitFor();
    await checkScreen(page, "host-bmc-off");
    await page.getByRole("button", { name: "Power on" }).click();
    await page.getByText("Power is on").waitFor();
    assert.equal(bmc.system.PowerState, "On");

    await choose(page, "Manage BMC", "Remove");
    await submitDialog(page);
    await page.getByRole("button", { name: "Set BMC" }).waitFor();
  });
});
