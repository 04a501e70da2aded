import assert from "node:assert/strict";
import { checkScreen, choose, login, navigate, submitDialog, suite } from "./support/index.js";
import { click, emptyQcow2, file, refused, row } from "./support/resources.js";
import { awaitSaved, findServers } from "./support/servers.js";

suite("chores", { size: 1 }, async (it, { cluster, browser, data }) => {
  const { api } = cluster;
  const [server] = await findServers(data.memberApi, "");
  const open = async (t, user, area) => {
    const page = await login(t, browser, cluster.url, user);
    await navigate(page, area);
    await page.getByRole("heading", { name: area, level: 1 }).waitFor();
    return page;
  };

  await it("a member takes snapshots of the selected servers", async (t) => {
    const page = await open(t, data.member, "Servers");
    await page.getByRole("table").getByRole("checkbox").first().check();
    await choose(page, "More actions for the selection", "Snapshot");
    await checkScreen(page, "servers-snapshot");
    await submitDialog(page, { Name: "before" });
    assert.equal((await awaitSaved(data.memberApi, "server-snapshots", server.id)).name, "before");
  });

  await it("an image takes another's name only to replace it", async (t) => {
    const page = await open(t, data.member, "Images");
    const upload = async () => {
      await click(page, "Upload file");
      await page.getByRole("dialog").getByLabel("File").setInputFiles(file("tools.qcow2", emptyQcow2()));
    };
    await upload();
    await submitDialog(page, { Name: "tools" });
    await row(page, "tools").waitFor();
    await upload();
    await page.getByRole("dialog").getByLabel("Name", { exact: true }).fill("tools");
    await refused(page, "already exists");
    await page.getByLabel("Replace the existing image").check();
    await submitDialog(page);
    await page.getByText("Replaced image tools.").waitFor();
    const { images } = await data.memberApi("GET", "/image/v2/images?os_hidden=true");
    assert.match(images[0].name, /^tools-\d{8}-\d{6}$/);
  });

  await it("a pool's page shows what fills it, and a server's its name", async (t) => {
    await api("PUT", "/cluster/v1/settings", { settings: { dns_zone: "cloud.test" } });
    const page = await open(t, data.admin, "Storage");
    await page.getByRole("link", { name: "local" }).first().click();
    await page.getByRole("table", { name: "Largest objects" }).getByText("raft").waitFor();
    await checkScreen(page, "pool-contents");
    await page.goto(`/ui/servers/${server.id}`);
    await page.getByText(".shop.cloud.test").waitFor();
    await checkScreen(page, "server-dns");
  });

  await it("an administrator deletes a project with all that it has", async (t) => {
    const page = await open(t, cluster.admin, "Projects"); // This login is for another project.
    await page.goto(`/ui/projects/${data.project.id}`);
    await choose(page, "Actions", "Delete");
    await page
      .getByRole("dialog")
      .getByText(/\d servers?: /)
      .waitFor();
    await checkScreen(page, "project-purge");
    await page.getByLabel(/^Delete \d+ objects/).check();
    await submitDialog(page);
    await assert.rejects(api("GET", `/identity/v3/projects/${data.project.id}`), /404/);
  });
});
