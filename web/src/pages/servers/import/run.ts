// Creates a server from a machine of an OVA. A second run continues with what the first has left.

import { api, cluster, compute, getAll, request, withQuery } from "../../../api/client";
import type { Schemas } from "../../../api/schemas";
import { portsUrl } from "../../networks/model";
import { volumesUrl } from "../../volumes/volume";
import { grainsOf, readVmdkHeader, type Grain, type Ova } from "./ova";

export type Plan = Schemas["ImportPlan"];

export interface ImportOrder {
  ova: Ova;
  plan: Plan;
  /** Changes when the file does. */
  version: string;
  name: string;
  flavor: string;
  volumeType: string;
  project: string;
  networks: string[];
  /** The static address of each NIC, if it has one. */
  addresses: (string | undefined)[];
  portSecurity: boolean;
  stopped: boolean;
  /** Is told what happens and how much of it is done, from 0 to 1. It throws to stop the import. */
  report: (step: string, share: number) => void;
}

interface Tagged {
  id: string;
  status: string;
  metadata: Record<string, string>;
}

// The keys are those of the command kilonova import, whose discard therefore removes what is left here.
const sourceKey = "imported_from";
const versionKey = "imported_version";
const grainsPerRequest = 128;
const requestsPerCheckpoint = 16;

async function shortHash(...parts: string[]): Promise<string> {
  const sum = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(parts.join("\0")));
  return Array.from(new Uint8Array(sum, 0, 16), (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/** Returns the ID of the server. */
export async function runImport(order: ImportOrder): Promise<string> {
  const { plan, name } = order;
  const key = await shortHash(plan.id, name);
  const servers = await getAll<Tagged>(`${compute}/servers/detail`, "servers");
  const earlier = servers.find((s) => s.metadata[sourceKey] === key);
  if (earlier) return earlier.id;

  const ports = await createPorts(order, key);
  const existing = await getAll<Tagged>(`${volumesUrl}/detail`, "volumes");
  const volumes: string[] = [];
  for (const [i, disk] of plan.disks.entries()) {
    const file = disk.file ? order.ova.file(disk.file) : undefined;
    const bytes = Math.max(disk.bytes, file ? (await readVmdkHeader(file)).bytes : 0);
    const metadata = { [sourceKey]: `${key}/${i}`, [versionKey]: await shortHash(order.version) };
    let volume = existing.find(
      (v) => v.metadata[sourceKey] === metadata[sourceKey] && v.status !== "deleting",
    );
    if (volume && (volume.metadata[versionKey] !== metadata[versionKey] || volume.status === "error")) {
      await api.delete(`${volumesUrl}/${volume.id}`);
      volume = undefined;
    }
    const size = Math.max(1, Math.ceil(bytes / 2 ** 30));
    const body = { volume: { name: `${name}-disk${i + 1}`, size, volume_type: order.volumeType, metadata } };
    volume ??= (await api.post<{ volume: Tagged }>(volumesUrl, body)).volume;
    const report = (share: number) => order.report(`Copying disk ${i + 1} of ${plan.disks.length}`, share);
    if (file) await fill(volume.id, file, { source: metadata[versionKey], beside: volumes[0] }, report);
    volumes.push(volume.id);
  }

  order.report("Creating the server", 1);
  for (const [i, id] of volumes.entries()) {
    const metadata = (i === 0 ? plan.properties : plan.disk_properties[i]) ?? {};
    if (Object.keys(metadata).length > 0) {
      await api.post(`${volumesUrl}/${id}/action`, { "os-set_image_metadata": { metadata } });
    }
  }
  await api.post(`${volumesUrl}/${volumes[0]}/action`, { "os-set_bootable": { bootable: true } });
  const { server } = await api.post<{ server: { id: string } }>(`${compute}/servers`, {
    server: {
      name,
      flavorRef: order.flavor,
      imageRef: "",
      "kilonova:stopped": order.stopped || undefined,
      networks: ports.length > 0 ? ports.map((port) => ({ port })) : "none",
      metadata: { [sourceKey]: key },
      block_device_mapping_v2: volumes.map((uuid, i) => ({
        uuid,
        source_type: "volume",
        destination_type: "volume",
        disk_bus: plan.disks[i]?.bus,
        boot_index: i < plan.boot_disks ? i : -1,
      })),
    },
  });
  for (const id of volumes) {
    for (const tag of [sourceKey, versionKey]) await api.delete(`${volumesUrl}/${id}/metadata/${tag}`);
  }
  return server.id;
}

/** The ports come first, so that a MAC address in use is found before the copy. */
async function createPorts(
  { plan, name, project, networks, addresses, portSecurity }: ImportOrder,
  key: string,
) {
  const ids: string[] = [];
  for (const [i, nic] of plan.nics.entries()) {
    const description = `${sourceKey}=${key}/${i}`;
    const left = await getAll<{ id: string; device_id: string }>(
      withQuery(portsUrl, { description, project_id: project }),
      "ports",
    );
    for (const port of left.filter((p) => !p.device_id)) await api.delete(`${portsUrl}/${port.id}`);
    const { port } = await api.post<{ port: { id: string } }>(portsUrl, {
      port: {
        name: `${name}-nic${i + 1}`,
        description,
        network_id: networks[i],
        fixed_ips: addresses[i] && [{ ip_address: addresses[i] }],
        mac_address: nic.mac || undefined,
        admin_state_up: !nic.link_down,
        "kilonova:nic_model": nic.model,
        ...(!portSecurity && { port_security_enabled: false, security_groups: [] }),
      },
    });
    ids.push(port.id);
  }
  return ids;
}

async function fill(
  id: string,
  file: Blob,
  begin: { source: string; beside?: string },
  report: (share: number) => void,
): Promise<void> {
  const path = `${cluster}/volumes/${id}/import`;
  const update = async (progress: object) =>
    (await api.put<{ import: Schemas["VolumeImport"] }>(path, { import: { ...begin, ...progress } })).import;
  const { written, done } = await update({});
  if (done) return;
  while ((await api.get<{ volume: Tagged }>(`${volumesUrl}/${id}`)).volume.status === "creating") {
    report(0);
    await new Promise((resolve) => setTimeout(resolve, 300));
  }
  let grains: Grain[] = [];
  let requests = 0;
  const send = async () => {
    await request("PUT", `${path}/data`, { body: await framesOf(grains), stream: true });
    grains = [];
  };
  for await (const grain of grainsOf(file, written)) {
    if (grains.length === grainsPerRequest) {
      await send();
      report(grain.read / file.size);
      if (++requests % requestsPerCheckpoint === 0) await update({ written: grain.offset });
    }
    grains.push(grain);
  }
  if (grains.length > 0) await send();
  await update({ done: true });
}

/** A frame has an offset of 8 bytes, a length of 4 bytes and the data. */
async function framesOf(grains: Grain[]): Promise<Blob> {
  const parts: BlobPart[] = [];
  for (const grain of grains) {
    const data = await grain.data;
    if (data.every((byte) => byte === 0)) continue;
    const header = new DataView(new ArrayBuffer(12));
    header.setBigUint64(0, BigInt(grain.offset));
    header.setUint32(8, data.length);
    parts.push(header, data);
  }
  return new Blob(parts, { type: "application/octet-stream" });
}
