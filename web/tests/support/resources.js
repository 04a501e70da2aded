// Steps and files that the tests of images, volumes, networks and keys share.

import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { choose, submitDialog } from "./browser.js";

export function click(scope, name) {
  return scope.getByRole("button", { name, exact: true }).click();
}

/** Returns the row of a table that contains the text. */
export function row(page, text) {
  return page.getByRole("row").filter({ hasText: text });
}

/** Follows the link with this name in a table. */
export function openRow(page, name) {
  return page.getByRole("table").getByRole("link", { name, exact: true }).click();
}

/** Chooses an action from a row's menu, and submits its dialog. */
export async function act(page, name, action, values) {
  await choose(page, `Actions for ${name}`, action);
  await submitDialog(page, values);
}

/** Submits the open dialog, and waits for an error that matches. The dialog stays open. */
export async function refused(page, message) {
  await page.getByRole("dialog").locator("[type=submit]").click();
  await page.getByRole("dialog").getByRole("alert").filter({ hasText: message }).waitFor();
}

/** Returns the object with this name from a list of the API. */
export async function findByName(api, path, name) {
  const [list] = Object.values(await api("GET", path)).filter(Array.isArray);
  return list.find((object) => object.name === name);
}

export function file(name, content) {
  return { name, mimeType: "application/octet-stream", buffer: Buffer.from(content) };
}

/** Returns a qcow2 file, version 2, of an empty disk of 1 GiB. */
export function emptyQcow2() {
  const cluster = 1 << 16;
  const data = Buffer.alloc(4 * cluster);
  data.write("QFI\xfb", 0, "latin1");
  data.writeUInt32BE(2, 4); // version
  data.writeUInt32BE(16, 20); // cluster bits
  data.writeBigUInt64BE(1n << 30n, 24); // disk size
  data.writeUInt32BE(2, 36); // entries of the L1 table
  data.writeBigUInt64BE(BigInt(3 * cluster), 40); // L1 table
  data.writeBigUInt64BE(BigInt(cluster), 48); // refcount table
  data.writeUInt32BE(1, 56); // clusters of the refcount table
  data.writeBigUInt64BE(BigInt(2 * cluster), cluster); // refcount block
  for (let i = 0; i < 4; i++) data.writeUInt16BE(1, 2 * cluster + 2 * i);
  return data;
}

/** Returns a new self-signed certificate and its private key, in PEM. */
export function certificateAndKey(name = "DNS:shop.example") {
  const args =
    "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=shop.example " +
    `-addext subjectAltName=${name} -keyout -`;
  const text = execFileSync("openssl", args.split(" "), { encoding: "utf8", stdio: "pipe" });
  const [key, certificate] = text.split(/(?=-----BEGIN CERTIFICATE)/);
  return { certificate, key };
}

/** Returns a new public key in OpenSSH's format, without a comment. */
export function publicKey() {
  const field = (bytes) => Buffer.concat([Buffer.from([0, 0, 0, bytes.length]), bytes]);
  return `ssh-ed25519 ${Buffer.concat([field(Buffer.from("ssh-ed25519")), field(randomBytes(32))]).toString("base64")}`;
}

/** Returns a host's tile on the overview. */
export function hostTile(page, name) {
  return page.locator(".host-tile").filter({ has: page.getByRole("link", { name, exact: true }) });
}
