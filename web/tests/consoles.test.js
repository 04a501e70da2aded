// The consoles of simulated guests. guest/consoles.js uses those of a real one.

import assert from "node:assert/strict";
import { awaitColour, awaitConnected, awaitOutput, paste } from "./support/consoles.js";
import { checkScreen, choose, eventually, hostileName, login, submitDialog, suite } from "./support/index.js";
import { addIso, awaitStatus, openTab, serversPath } from "./support/servers.js";

/** The simulated screen is grey, and every key that goes down makes it lighter. */
function awaitKeyPresses(page, n) {
  return awaitColour(page, `that of ${n} keys`, (red) => red === (0x40 + n * 0x20) % 0x100);
}

const focused = (page) =>
  page.evaluate(() => document.activeElement.ariaLabel ?? document.activeElement.innerText);

suite("consoles", { size: 1 }, async (it, { cluster, browser, data }) => {
  const [server] = data.servers;
  const open = async (t, tab, initScript) => {
    const page = await login(t, browser, cluster.url, data.member);
    if (initScript) await page.addInitScript(initScript);
    const sent = [];
    page.on("websocket", (socket) => socket.on("framesent", ({ payload }) => sent.push(payload)));
    await page.goto(`/ui/servers/${server.id}`);
    await openTab(page, tab);
    await awaitConnected(page);
    return { page, sent: () => Buffer.concat(sent) };
  };

  await it("the serial console takes typed, pasted and special keys", async (t) => {
    const { page, sent } = await open(t, "Serial console");
    await page.keyboard.type("uptime\n");
    await awaitOutput(page, "boot 1 of this disk");
    await paste(page, `write ${hostileName}\ncat\n`);
    await awaitOutput(page, `# cat${hostileName}`);
    await checkScreen(page, "console-serial");

    await choose(page, "Send keys", "Ctrl+W");
    await eventually("Ctrl+W to be sent", () => sent().at(-1) === 0x17);
    assert.equal(await focused(page), "Terminal input");
    await page.keyboard.press("Control+]");
    assert.equal(await focused(page), "Full screen");
    assert.ok(!sent().includes(0x1d));

    await page.keyboard.press("Enter");
    await page.getByRole("button", { name: "Exit full screen" }).click();
    await page.waitForFunction(() => !document.fullscreenElement);
  });

  await it("a second viewer of the serial port is told so, and its keys are dropped", async (t) => {
    const { page: first } = await open(t, "Serial console");
    const second = await login(t, browser, cluster.url, data.member);
    await second.addInitScript(() => {
      // A refused socket is open for a moment, in which this sends keys.
      window.intrudes = true;
      window.WebSocket = class extends WebSocket {
        constructor(...args) {
          super(...args);
          this.onopen = () => window.intrudes && this.send(new TextEncoder().encode("write intruder\r"));
        }
      };
      window.phases = new Set();
      new MutationObserver(() =>
        window.phases.add(document.querySelector(".console-state")?.textContent),
      ).observe(document, { subtree: true, childList: true, characterData: true });
    });
    await second.goto(first.url());
    await second.getByText("The serial port is in use by another viewer.").waitFor();
    await second.keyboard.type("write intruder\n");
    await checkScreen(second, "console-in-use");
    const phases = await second.evaluate(() => [...window.phases]);
    assert.ok(phases.includes("reconnecting") && !phases.includes("connected"), String(phases));
    await second.evaluate(() => (window.intrudes = false));
    await first.close();
    await awaitConnected(second);
    await paste(second, "uptime\n");
    await awaitOutput(second, "of this disk");
    assert.doesNotMatch(await second.locator(".xterm-rows").textContent(), /intruder/);
  });

  await it("the screen takes one paste at a time, which can be stopped", async (t) => {
    const { page } = await open(t, "Console");
    await paste(page, "x".repeat(2000));
    await page.getByText(/characters left/).waitFor();
    const button = page.getByRole("button", { name: "Paste", exact: true });
    assert.ok(await button.isDisabled());
    await page.getByRole("button", { name: "Stop pasting" }).click();
    await button.click();
  });

  await it("a paste keeps its case while the guest has Caps Lock on", async (t) => {
    const { page, sent } = await open(t, "Console", () => {
      const { send } = WebSocket.prototype;
      WebSocket.prototype.send = function (data) {
        window.screenSocket = this;
        send.call(this, data);
      };
    });
    await awaitColour(page, "drawn", (_red, _green, _blue, opacity) => opacity > 0);
    // QEMU reports the keyboard's lights as an update of the screen, with the encoding -261.
    await page.evaluate(() => {
      const data = new Uint8Array([0, 0, 0, 1, ...Array(8).fill(0), 0xff, 0xff, 0xfe, 0xfb, 4]).buffer;
      window.screenSocket.dispatchEvent(new MessageEvent("message", { data }));
    });
    await paste(page, "aB");
    const presses = () =>
      [
        ...sent()
          .toString("hex")
          .matchAll(/04010000(0000....)/g),
      ].map(([, key]) => parseInt(key, 16));
    await eventually("the last key", () => presses().includes("B".charCodeAt(0)));
    assert.deepEqual(presses(), [0xffe1, ...Buffer.from("aB")]); // Only the small letter needs Shift.
  });

  await it("the Keyboard button types what a touch screen's keyboard reports as edits", async (t) => {
    const { page, sent } = await open(t, "Serial console");
    await page.getByRole("button", { name: "Keyboard" }).click();
    await page.keyboard.insertText("ab");
    await page.keyboard.press("Backspace");
    await page.getByRole("button", { name: "Up", exact: true }).click();
    await page.keyboard.press("Enter");
    await page.keyboard.press("Backspace");
    await eventually("the keys", () => sent().toString().endsWith("ab\x7f\x1b[A\r\x7f"));

    const screen = await open(t, "Console");
    await screen.page.getByRole("button", { name: "Keyboard" }).click();
    await screen.page.keyboard.insertText("é");
    await screen.page.getByText('has no key for "é"').waitFor();
    await screen.page.keyboard.insertText("q");
    await screen.page.keyboard.press("Backspace");
    // RFB's KeyEvent: its type, whether the key is down, padding, and the keysym.
    for (const event of ["0401000000000071", "040100000000ff08"])
      await eventually(event, () => screen.sent().includes(event, "hex"));
    await checkScreen(screen.page, "console-keyboard");
  });

  await it("a CD is inserted and ejected from the console", async (t) => {
    const iso = await addIso(data.memberApi, "tools");
    const drives = `${serversPath}/${server.id}/cdrom-drives`;
    const holds = (image) => async () =>
      (await data.memberApi("GET", drives)).cdrom_drives[0].image_id === image;
    const { page } = await open(t, "Console");
    await page.getByRole("button", { name: "Insert CD" }).click();
    await submitDialog(page, { "ISO image": iso.id });
    await eventually("the CD", holds(iso.id));
    await awaitStatus(data.memberApi, server.id, "ACTIVE");
    await choose(page, "CD", "Eject CD 1");
    await submitDialog(page);
    await eventually("the empty drive", holds(null));
    await page.getByRole("button", { name: "Insert CD" }).waitFor();
  });

  await it("control sequences can colour text, but not link it or use the clipboard", async (t) => {
    const { page } = await open(t, "Serial console");
    await page.evaluate(() => navigator.clipboard.writeText("mine"));
    // The simulated guest echoes what it gets, so typing a sequence makes the guest write it.
    const type = async (sequence) => {
      await page.keyboard.press("Escape");
      await page.keyboard.type(sequence);
    };
    await type("[38;2;255;128;0morange");
    await type("[0m ");
    await type(`]52;c;${btoa("theirs")}`);
    await type("\\");
    await type("]8;;https://link.invalid/");
    await type("\\linked");
    await awaitOutput(page, "orange linked");
    const style = (text) =>
      page
        .locator(".xterm-rows span", { hasText: text })
        .evaluate((span) => [getComputedStyle(span).color, getComputedStyle(span).textDecorationLine]);
    assert.deepEqual(await style("orange"), ["rgb(255, 128, 0)", "none"]);
    assert.deepEqual(await style("linked"), ["rgb(231, 233, 240)", "none"]);
    assert.equal(await page.evaluate(() => navigator.clipboard.readText()), "mine");
  });

  await it("the VNC console draws the screen, and takes typed, pasted and special keys", async (t) => {
    const { page, sent } = await open(t, "Console");
    await awaitKeyPresses(page, 0);
    await page.keyboard.press("a");
    await awaitKeyPresses(page, 1);
    await choose(page, "Send keys", "Ctrl+Alt+Del");
    await awaitKeyPresses(page, 4);
    await paste(page, "a!");
    await awaitKeyPresses(page, 7);
    await checkScreen(page, "console-vnc");

    await page.getByRole("button", { name: "Paste" }).click();
    await page.getByLabel("Text").fill("naïve");
    await page.getByRole("button", { name: "Send", exact: true }).click();
    await page.getByText('has no key for "ï"').waitFor();
    await page.keyboard.press("Escape");

    // The guest must see Ctrl go up again when the keyboard leaves the screen.
    await page.getByRole("button", { name: "Full screen" }).press("Tab");
    assert.equal(await focused(page), "Screen of the server");
    await page.keyboard.press("Control+]");
    assert.equal(await focused(page), "Full screen");
    await awaitKeyPresses(page, 8);
    assert.ok(sent().subarray(-40).includes(Buffer.from("040000000000ffe3", "hex")));
  });

  await it("consoles reconnect when the server or the node is back", async (t) => {
    const { page: serial } = await open(t, "Serial console");
    const { page: vnc } = await open(t, "Console");
    const both = (step) => Promise.all([serial, vnc].map(step));
    const power = (action) =>
      data.memberApi("POST", `${serversPath}/${server.id}/action`, { [action]: null });
    await power("os-stop");
    await both((page) => page.getByText("The server is not running.").waitFor());
    await awaitStatus(data.memberApi, server.id, "SHUTOFF");
    await power("os-start");
    await both(awaitConnected);

    const [node] = cluster.nodes;
    await node.kill();
    await both((page) => page.getByText("reconnecting", { exact: true }).waitFor());
    node.start("run");
    await both(awaitConnected);
    await serial.keyboard.type("again\n");
    await awaitOutput(serial, "again: command not found");
    await awaitKeyPresses(vnc, 0);
    await vnc.keyboard.press("a");
    await awaitKeyPresses(vnc, 1);
  });
});
