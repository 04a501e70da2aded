// A cluster of real kilonova processes with the simulated driver, on loopback addresses.

import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import https from "node:https";
import os from "node:os";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";

/** How long anything may take. It is generous, because the machine may be busy. */
export const timeout = 120_000;

/** Calls the function until it returns something true without throwing, and returns that. */
export async function eventually(what, attempt) {
  const deadline = Date.now() + timeout;
  for (;;) {
    let cause;
    try {
      const result = await attempt();
      if (result) return result;
    } catch (error) {
      cause = error;
    }
    if (Date.now() > deadline) throw new Error(`timed out waiting for ${what}`, { cause });
    await sleep(100);
  }
}

function exchange(url, options, body) {
  return new Promise((resolve, reject) => {
    const request = https.request(url, options, (response) => {
      const chunks = [];
      response.on("data", (chunk) => chunks.push(chunk)).on("error", reject);
      response.on("end", () => resolve({ response, text: Buffer.concat(chunks).toString() }));
    });
    request.on("error", reject).end(body);
  });
}

/**
 * Logs in, and returns call(method, path, body, headers). It resolves to the JSON of the response, and
 * throws on an error status. Tests use it to prepare what the UI shows, and to check what it did.
 */
export async function connect({ url, ca }, { name, password, project }) {
  const options = { agent: new https.Agent({ ca, keepAlive: true }) };
  const common = { "Content-Type": "application/json" };
  const send = async (method, route, body, headers) => {
    const version = route.startsWith("/volume") ? "volume 3.60" : "compute 2.90";
    const { response, text } = await exchange(
      url + route,
      { ...options, method, headers: { ...common, "OpenStack-API-Version": version, ...headers } },
      body === undefined || Buffer.isBuffer(body) ? body : JSON.stringify(body),
    );
    if (response.statusCode >= 300) throw new Error(`${method} ${route}: ${response.statusCode} ${text}`);
    return { headers: response.headers, json: text ? JSON.parse(text) : undefined };
  };
  const domain = { name: "Default" };
  const login = await send("POST", "/identity/v3/auth/tokens", {
    auth: {
      identity: { methods: ["password"], password: { user: { name, password, domain } } },
      scope: { project: { name: project, domain } },
    },
  });
  common["X-Auth-Token"] = login.headers["x-subject-token"];
  return async (...args) => (await send(...args)).json;
}

/** Returns the URL, the CA and the administrator's login from a clouds.yaml that "node init" wrote. */
export function readCloud(file) {
  const text = fs.readFileSync(file, "utf8");
  const value = (key) => text.match(new RegExp(`^ +${key}: ["']?(.*?)["']?$`, "m"))[1];
  return {
    url: new URL(value("auth_url")).origin,
    ca: fs.readFileSync(path.join(path.dirname(file), "ca.pem")),
    admin: { name: value("username"), password: value("password"), project: value("project_name") },
  };
}

class Node {
  constructor(name, address, root, flags) {
    Object.assign(this, {
      name,
      address,
      flags,
      url: `https://${address}:8774`,
      dir: path.join(root, name.at(-1)),
    });
  }

  /** Runs "kilonova node ARGS" as a daemon that ends with this process. */
  start(...args) {
    const log = fs.openSync(`${this.dir}.log`, "a");
    const own = ["--driver", "sim", "--name", this.name, "--bind", this.address, "--data-dir", this.dir];
    const command = [process.env.KILONOVA_BIN, "node", ...args, ...own, ...this.flags];
    this.process = spawn("setpriv", ["--pdeathsig", "KILL", ...command], { stdio: ["ignore", log, log] });
    this.exited = once(this.process, "exit");
    fs.closeSync(log);
  }

  async kill() {
    this.process?.kill("SIGKILL");
    await this.exited;
  }

  /** Runs a kilonova command against this node's local socket, and returns its output. */
  async command(...args) {
    return (await promisify(execFile)(process.env.KILONOVA_BIN, [...args, "--data-dir", this.dir])).stdout;
  }
}

/**
 * Starts a cluster. KILONOVA_BIN names the program, and KILONOVA_LOOPBACK the first three octets of the
 * addresses, and firstAddress the last one of the first node. By default, every node has the provider network "lan".
 * flagsOf(i) gives one node further flags. node.start("run") restarts a killed node.
 */
export async function startCluster({
  size = 3,
  flags = [],
  flagsOf = () => [],
  bridges = ["lan=br0"],
  firstAddress = 1,
} = {}) {
  const { KILONOVA_BIN, KILONOVA_LOOPBACK } = process.env;
  if (!KILONOVA_BIN || !KILONOVA_LOOPBACK) throw new Error('run these tests with "make test-ui"');
  // A data directory's path can have 30 characters before the paths of its sockets get too long.
  const root = fs.mkdtempSync(os.tmpdir() + path.sep);
  const newNode = (i) =>
    new Node(`node${i + 1}`, `${KILONOVA_LOOPBACK}.${firstAddress + i}`, root, [
      ...bridges.map((b) => `--bridge=${b}`),
      ...flags,
      ...flagsOf(i),
    ]);
  const nodes = Array.from({ length: size }, (_, i) => newNode(i));
  const close = async () => {
    await Promise.all(nodes.map((node) => node.kill()));
    fs.rmSync(root, { recursive: true, force: true });
  };
  const [first, ...others] = nodes;
  const enabled = (n) =>
    eventually(
      `${n} enabled nodes`,
      async () => (await first.command("node", "list")).split(" enabled ").length > n,
    );
  const join = async (node, token) => {
    token ??= (await first.command("node", "token", "create")).match(/\bkn1\S+/)[0];
    node.start("join", first.address, "--token", token);
  };
  const addNode = async (token) => {
    nodes.push(newNode(nodes.length));
    await join(nodes.at(-1), token);
    await enabled(nodes.length);
  };
  try {
    first.start("init");
    await enabled(1);
    for (const node of others) await join(node);
    await enabled(size);
    const cloud = readCloud(path.join(first.dir, "clouds.yaml"));
    return { ...cloud, nodes, addNode, close, api: await connect(cloud, cloud.admin) };
  } catch (error) {
    console.error(fs.readFileSync(`${first.dir}.log`, "utf8").slice(-2000));
    await close();
    throw error;
  }
}
