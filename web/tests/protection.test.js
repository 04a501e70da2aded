import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { mkdtemp } from "node:fs/promises";
import {
  checkScreen,
  choose,
  eventually,
  hostileName,
  login,
  navigate,
  submitDialog,
  suite,
} from "./support/index.js";
import { startMailServer } from "./support/mail.js";
import { act, click, row } from "./support/resources.js";
import { awaitSaved, findServers } from "./support/servers.js";
import { User } from "./support/user.js";

suite("protection", {}, async (it, { cluster, browser, data }) => {
  const [node] = cluster.nodes;
  // Backups on the disk of a data directory would not count.
  const nas = await mkdtemp("/dev/shm/kilonova-");
  process.on("exit", () => rmSync(nas, { recursive: true, force: true }));
  const findings = (page) => page.getByRole("list", { name: "Findings" });

  await it("one step of First steps protects the cluster, and root adds its state", async (t) => {
    const mail = await startMailServer(t, `${process.env.KILONOVA_LOOPBACK}.9`);
    const page = await login(t, browser, cluster.url, data.admin);
    await page.getByRole("list", { name: "Problems" }).getByText("state has no backup").waitFor();
    await page.goto("/ui/start");
    const step = page.getByRole("listitem", { name: "Protection", exact: true });
    await click(step, "Protect cluster");
    await page.getByRole("list", { name: "Plan" }).getByText("keys of all hosts").waitFor();
    await page.getByLabel("Mail alerts to").fill("ops@example.org");
    await page.getByLabel("Mail server").fill(mail.address);
    await page.getByLabel("Directory").fill(`${node.dir}-missing`);
    await checkScreen(page, "protect-plan");
    await click(page.getByRole("dialog"), "Protect");
    await page.getByRole("dialog").getByText("does not exist").waitFor();
    assert.deepEqual((await cluster.api("GET", "/cluster/v1/webhooks")).webhooks, []);

    await page.getByLabel("Directory").fill(nas);
    await click(page.getByRole("dialog"), "Protect");
    await page.getByRole("group", { name: "Recovery key" }).getByText("KNRK1-").waitFor();
    await page.getByText("has accepted a first mail").waitFor();
    assert.deepEqual(mail.recipients, ["ops@example.org"]);
    await checkScreen(page, "protect-done");
    await page.keyboard.press("Escape");
    await step.getByRole("link", { name: "what is still missing" }).click();
    await findings(page).getByText("kilonova cluster protect --dir PATH").waitFor();
    await checkScreen(page, "protection");
    await node.command("cluster", "protect", "--dir", await mkdtemp(`${node.dir}-vault`));
    await findings(page).getByText("The last backup of the cluster's state is 1 minute old").waitFor();
  });

  await it("a member closes the gaps of the project's servers", async (t) => {
    const page = await login(t, browser, cluster.url, data.member);
    await navigate(page, "Protection");
    await choose(page, "Actions for web-1", "Turn on HA");
    await row(page, "web-1").getByText("Protected", { exact: true }).waitFor();
    await page.getByText("1 server would begin to restart").waitFor();
    await choose(page, `Actions for ${hostileName}`, "Mark as disposable");
    await row(page, hostileName).getByText("Disposable").waitFor();
    await findings(page).getByText("No failover: web-2.").waitFor();
    assert.equal(await page.getByRole("button", { name: "Protect cluster" }).count(), 0);
  });

  await it("the checklist's buttons turn on HA and take the first backups", async (t) => {
    const page = await login(t, browser, cluster.url, data.member);
    await navigate(page, "Protection");
    await click(findings(page), "Turn on HA");
    await page.getByRole("dialog").getByText("web-2").waitFor();
    assert.equal(await page.getByRole("dialog").getByRole("listitem").count(), 1);
    await checkScreen(page, "protection-cure");
    await submitDialog(page);
    await findings(page).getByText("2 servers would fail over.").waitFor();
    await click(findings(page), "Back up now");
    await submitDialog(page);
    await findings(page).getByText("No server's last backup is older than").waitFor();
    await page.getByText("2 of 2 passed").waitFor();

    await page.goto("/ui/servers/new");
    await page.getByText("The cluster backs up every project.").waitFor();
    assert.ok(await page.getByRole("switch", { name: "Nightly backups" }).isChecked());
  });

  await it("a project declines the recycle bin, and the delete dialog says so", async (t) => {
    const page = await login(t, browser, cluster.url, data.admin);
    await page.goto("/ui/projects");
    await act(page, data.member.project, "Edit", { "Erase deleted servers at once": true });
    await page.goto("/ui/protection");
    await findings(page).getByText("restored for 24 hours, except in shop.").waitFor();
    await page.goto(`/ui/servers/${data.servers[1].id}`);
    await choose(page, "Actions", "Delete");
    await page
      .getByRole("dialog")
      .getByText(/cannot be undone/)
      .waitFor();
  });

  await it("a drill is ended on the Backups page", async (t) => {
    const project = { name: "rehearsal", tags: ["kilonova-drill"] };
    await cluster.api("POST", "/identity/v3/projects", { project });
    const page = await login(t, browser, cluster.url, data.admin);
    await navigate(page, "Backups");
    await click(page, "End drill");
    await submitDialog(page);
    assert.deepEqual((await cluster.api("GET", "/identity/v3/projects?name=rehearsal")).projects, []);
  });

  await it("a project's default turns the create form's switch on", async (t) => {
    const page = await login(t, browser, cluster.url, data.admin);
    await page.goto("/ui/projects");
    await act(page, data.member.project, "Edit", { "High availability for new servers": true });
    await page.goto("/ui/servers/new");
    await page.getByRole("switch", { name: "High availability", checked: true }).waitFor();
    await page.getByRole("switch", { name: "High availability" }).uncheck();
    await page.getByText("--ha=false").waitFor({ state: "attached" });
    const create = async (name) => {
      await page.getByLabel("Name", { exact: true }).fill(name);
      await click(page, "Create server");
      await page.getByRole("heading", { name }).waitFor();
      return (await findServers(data.memberApi, name))[0].metadata;
    };
    assert.deepEqual(await create("declined"), {});
    await page.goto("/ui/servers/new");
    await page.getByText("It is the project’s default.").waitFor();
    assert.deepEqual(await create("by-default"), { "kilonova:ha": "true", "kilonova:replicas": "2" });
  });
});

suite("a new cluster", { empty: true, firstAddress: 11 }, async (it, { cluster, browser }) => {
  const { api } = cluster;
  // What any server needs is there already. start.test.js makes it with the guide.
  const format = { disk_format: "raw", container_format: "bare" };
  const image = await api("POST", "/image/v2/images", { name: "debian-12", ...format });
  const octets = { "Content-Type": "application/octet-stream" };
  await api("PUT", `/image/v2/images/${image.id}/file`, Buffer.alloc(1 << 16, "kilonova"), octets);
  await api("POST", "/compute/v2.1/flavors", { flavor: { name: "small", vcpus: 1, ram: 1024, disk: 5 } });
  const { network } = await api("POST", "/network/v2.0/networks", { network: { name: "private" } });
  const subnet = { network_id: network.id, ip_version: 4, cidr: "10.1.0.0/24" };
  await api("POST", "/network/v2.0/subnets", { subnet });

  await it("eight clicks lead to a server with failover, nightly backups and mail", async (t) => {
    const mail = await startMailServer(t, `${process.env.KILONOVA_LOOPBACK}.9`);
    const user = new User(t, await login(t, browser, cluster.url, cluster.admin));
    await user.click("First steps");
    await user.click("Protect cluster");
    await user.type("Directory", await mkdtemp(`${cluster.nodes[0].dir}-nas`));
    await user.type("Mail alerts to", "ops@example.org");
    await user.type("Mail server", mail.address);
    await user.click("Protect", user.dialog);
    await user.sees("has accepted a first mail");
    await user.click("Close", user.dialog);
    await user.sees("All projects are backed up on a schedule");
    await user.click("Create server");
    await user.submit("Create");
    user.tookAtMost(8);

    const server = await eventually("the server's failover", async () => {
      const { servers } = (await api("GET", "/cluster/v1/status")).status;
      return servers.find(({ failover }) => failover === "protected");
    });
    assert.ok(server.next_backup);
    await api("POST", "/cluster/v1/backup-schedules/nightly/run");
    await awaitSaved(api, "backups", server.id);
  });
});
