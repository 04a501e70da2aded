// What each kind of user sees while two of three hosts are down.

import assert from "node:assert/strict";
import { checkScreen, eventually, login, navigate, newPage, suite } from "./support/index.js";
import { startMailServer } from "./support/mail.js";

suite("the quorum is lost", {}, async (it, { cluster, browser, data }) => {
  await it("administrators are told the missing hosts and the way out", async (t) => {
    const [survivor, ...lost] = cluster.nodes;
    const mail = await startMailServer(t, `${process.env.KILONOVA_LOOPBACK}.9`);
    await survivor.command("mail", "add", "ops", "--server", mail.address, "--to", "ops@example.com");
    const page = await login(t, browser, cluster.url, data.admin);
    const member = await login(t, browser, cluster.url, data.member);
    await eventually("three voters", async () => {
      const { nodes } = await cluster.api("GET", "/cluster/v1/nodes");
      return nodes.every(({ raft }) => ["leader", "voter"].includes(raft));
    });
    await navigate(page, "Servers");
    await page.getByLabel("Select web-1").waitFor();
    await Promise.all(lost.map((node) => node.kill()));

    const missing = (p) => p.getByText(/Missing.*: node2 \(.*\), node3 \(/).waitFor({ timeout: 90_000 });
    await missing(page);
    await page.getByText("host missing").first().waitFor();
    assert.equal(
      await page
        .getByRole("table")
        .getByText(/^running$/i)
        .count(),
      0,
    );
    assert.equal(await page.getByText("Open another node").count(), 0);
    await checkScreen(page, "quorum-servers", { expectError: true });
    await page.goto("/ui/hosts");
    await page.getByRole("row", { name: /^node3 missing/ }).waitFor();
    await page.getByRole("row", { name: /^node1 answers/ }).waitFor();
    await page.getByText("kilonova node recover").waitFor();
    await checkScreen(page, "quorum-hosts", { expectError: true });

    const stranger = await newPage(t, browser, cluster.url);
    const logIn = async (password) => {
      await stranger.getByLabel("User name").fill(data.admin.name);
      await stranger.getByLabel("Password").fill(password);
      await stranger.getByRole("button", { name: "Log in", exact: true }).click();
    };
    await stranger.goto("/ui/");
    await logIn("wrong");
    await stranger.getByText(/no quorum is reachable/i).waitFor();
    for (const p of [member, stranger]) {
      await p.getByText("cannot reach a quorum").waitFor();
      assert.doesNotMatch(await p.getByRole("main").textContent(), /node\d/);
    }
    await logIn(data.admin.password);
    await missing(stranger);
    await checkScreen(stranger, "quorum-login", { expectError: true });

    await eventually("the mail about the loss", () => mail.recipients.length === 2);
    for (const node of lost) node.start("run");
    await page.getByText("cannot reach a quorum").waitFor({ state: "detached" });
    await navigate(page, "Events");
    await page.getByText("Host node1 has a quorum again").waitFor();
    await eventually("the mail about its end", () => mail.recipients.length >= 3);
  });
});
