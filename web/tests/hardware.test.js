import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import {
  checkScreen,
  choose,
  connect,
  createServer,
  eventually,
  login,
  navigate,
  submitDialog,
  suite,
} from "./support/index.js";
import { act, click, refused } from "./support/resources.js";
import { liftQuota } from "./support/servers.js";

const gpu = "0000:41:00.0";

// Each host has two cells of 8 CPUs, and each cell has 4 dedicated CPUs, 1 GiB of huge pages and a GPU.
const flags = [
  "--sim-vcpus=16",
  "--sim-memory-mib=65536",
  "--sim-cells=2",
  "--sim-gpus=2",
  "--sim-huge-pages=512",
  "--cpu-dedicated-set=4-7,12-15",
];

// A live migration waits until the test removes this file, so that a run cannot end before it is stopped.
const held = path.join(os.tmpdir(), `held-migration-${process.pid}`);
process.env.KILONOVA_FAILPOINTS = `operate/migrating/confirmed=wait:${held}`;

suite("hardware", { size: 2, flags }, async (it, { cluster, browser, data }) => {
  const { api } = cluster;
  const shopAdmin = await connect(cluster, data.admin);
  const offers = async () => (await api("GET", "/cluster/v1/devices")).devices;
  const rebalancing = async (query = "") => (await api("GET", `/cluster/v1/rebalance${query}`)).rebalance;
  const device = (page, address) => page.locator(`[data-row="${address}"]`);
  await liftQuota(api, data.project);

  await it("an offered GPU goes to a server, counts against a quota, and is withdrawn", async (t) => {
    const page = await login(t, browser, cluster.url, data.admin);
    await page.goto("/ui/hosts/node2");
    await page.getByRole("link", { name: "Hardware" }).click();
    await device(page, gpu).getByText("together with 0000:41:00.1").waitFor();
    await choose(page, `Actions for ${gpu}`, "Offer");
    await page.getByLabel("Alias").fill("a gpu");
    await refused(page, /is not valid/);
    await checkScreen(page, "device-offer", { expectError: true });
    await submitDialog(page, { Alias: "gpu" });
    await device(page, gpu).getByText("offered", { exact: true }).waitFor();
    assert.deepEqual(
      (await offers()).map((d) => [d.node, d.address, d.alias]),
      [["node2", gpu, "gpu"]],
    );

    const { flavor } = await api("POST", "/compute/v2.1/flavors", {
      flavor: { name: "gpu", vcpus: 2, ram: 512, disk: 10 },
    });
    await api("POST", `/compute/v2.1/flavors/${flavor.id}/os-extra_specs`, {
      extra_specs: {
        "pci_passthrough:alias": "gpu:1",
        "hw:cpu_policy": "dedicated",
        "hw:mem_page_size": "large",
      },
    });
    const server = await createServer(shopAdmin, { ...data.template, name: "trainer", flavorRef: flavor.id });
    await page.getByText("4-7 (2 of 4 free)").waitFor();
    await page.getByText("2 MiB (256 of 512 free)").waitFor();
    await device(page, gpu).getByRole("link", { name: "trainer" }).waitFor();
    await checkScreen(page, "host-hardware");
    await choose(page, `Actions for ${gpu}`, "Withdraw");
    await refused(page, /in use by the server “trainer”/);

    await page.goto(`/ui/servers/${server.id}/history`);
    await page.getByText(`The device gpu is at ${gpu}`).waitFor();
    await page
      .getByText(/1 host: without the free devices/)
      .first()
      .waitFor();
    await checkScreen(page, "server-dedicated-hardware");

    await page.goto(`/ui/projects/${data.project.id}`);
    await click(page, "Edit compute quotas");
    await submitDialog(page, { "Devices (gpu)": 1 });
    await page.locator(".meter").filter({ hasText: "Devices (gpu)" }).getByText("1 of 1").waitFor();
    await checkScreen(page, "device-quota");

    await api("DELETE", `/compute/v2.1/servers/${server.id}`);
    await page.goto("/ui/hosts/node2/hardware");
    await device(page, gpu).getByText("offered", { exact: true }).waitFor();
    await act(page, gpu, "Withdraw");
    await device(page, gpu).getByText("available", { exact: true }).waitFor();
    assert.deepEqual(await offers(), []);
    await navigate(page, "Events");
    await page.getByText("admin asked to offer devices to the cluster.").waitFor();
    await page.getByText("admin asked to withdraw devices from the cluster.").waitFor();
  });

  await it("a vGPU is offered with a limit for its GPU", async (t) => {
    const page = await login(t, browser, cluster.url, data.admin);
    // The simulated GPUs have no mediated types, so the cluster refuses the offer.
    const { hardware } = await api("GET", "/cluster/v1/nodes/node1/hardware");
    hardware.devices[0].problem = "it works only as a vGPU of a mediated type";
    hardware.devices[0].mediated_types = [{ name: "nvidia-1150", count: 1, profile: "NVIDIA L40S-4Q" }];
    await page.route("**/cluster/v1/nodes/*/hardware", (route) => route.fulfill({ json: { hardware } }));
    await page.goto("/ui/hosts/node1/hardware");
    await device(page, gpu).getByText("nvidia-1150 (NVIDIA L40S-4Q)").waitFor();
    await choose(page, `Actions for ${gpu}`, "Offer");
    await page.getByLabel("Limit for each GPU").fill("12");
    await checkScreen(page, "device-offer-vgpu");
    const sent = page.waitForRequest("**/devices/offer");
    await refused(page, /no mediated devices of the type nvidia-1150/);
    assert.equal((await sent).postDataJSON().devices.max_per_gpu, 12);
  });

  await it("the list of hosts suggests moves, and starts and stops rebalancing", async (t) => {
    const { flavor } = await api("POST", "/compute/v2.1/flavors", {
      flavor: { name: "busy", vcpus: 2, ram: 8192, disk: 10 },
    });
    for (let i = 1; i <= 6; i++) {
      const server = { name: `busy-${i}`, flavorRef: flavor.id, availability_zone: ":node1" };
      await createServer(shopAdmin, { ...data.template, ...server });
    }
    await eventually("a suggestion", async () => (await rebalancing()).moves.length > 0);

    const page = await login(t, browser, cluster.url, data.admin);
    let plans = 0;
    page.on("request", (request) => request.url().endsWith("/cluster/v1/rebalance") && plans++);
    await navigate(page, "Hosts");
    await page.getByText("only when you ask").waitFor();
    assert.equal(plans, 0, "the plan is not read while rebalancing is off");
    await click(page, "Suggest moves");
    const moves = page.getByRole("table", { name: "Suggested moves" });
    await moves
      .getByText(/^node1 uses \d+ % of its/)
      .first()
      .waitFor();

    await navigate(page, "Settings");
    await click(page, "Edit Rebalancing");
    await submitDialog(page, { Suggest: true });
    await page.getByText("The Hosts page and an event suggest moves").waitFor();
    assert.equal((await rebalancing("?moves=false")).mode, "suggest");
    await checkScreen(page, "settings-rebalancing");

    await navigate(page, "Hosts");
    await moves.waitFor();
    await checkScreen(page, "rebalance-suggestions");

    await click(page, "Rebalance now");
    await submitDialog(page);
    await page.getByText("Host node1 is giving some of its load to another host.").first().waitFor();
    await checkScreen(page, "rebalance-running");
    await click(page, "Stop rebalancing");
    await page.getByText("Stopped rebalancing.").waitFor();
    assert.equal((await rebalancing("?moves=false")).running, false);
    await eventually("the migration to wait", () => fs.existsSync(held));
    fs.rmSync(held);
    await moves.or(page.getByText("No move would even out the load.")).waitFor();
  });
});
