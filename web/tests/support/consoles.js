// Helpers for the tests of the consoles.

import { submitDialog } from "./browser.js";
import { eventually } from "./cluster.js";

export function awaitConnected(page) {
  return page.getByText("connected", { exact: true }).waitFor();
}

/** Waits until the serial console shows the text. It looks at every frame, because the text may scroll away. */
export function awaitOutput(page, text) {
  return page.waitForFunction(
    (wanted) => document.querySelector(".xterm-rows")?.textContent.replaceAll("\u00a0", " ").includes(wanted),
    text,
  );
}

/** Waits until the pixel at the centre of the VNC screen passes the test, which gets red, green and blue. */
export function awaitColour(page, what, test) {
  return eventually(`the screen to be ${what}`, async () => {
    const pixel = await page
      .getByRole("application", { name: "Screen of the server" })
      .evaluate((c) => [...c.getContext("2d").getImageData(c.width / 2, c.height / 2, 1, 1).data]);
    return test(...pixel);
  });
}

export async function paste(page, text) {
  await page.getByRole("button", { name: "Paste" }).click();
  await submitDialog(page, { Text: text });
}
