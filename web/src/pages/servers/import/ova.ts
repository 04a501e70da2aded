// Reads an OVA in the browser: a tar archive with an OVF descriptor and stream-optimized VMDK disks.

const sector = 512;
const vmdkMagic = 0x564d444b;
const maxFiles = 256;
const maxDescriptorBytes = 256 << 10;
const windowBytes = 8 << 20;
const maxGrainBytes = 1 << 20;
const useCommand = "Import it with the command kilonova import.";

const roundUp = (bytes: number) => Math.ceil(bytes / sector) * sector;
const bytesOf = async (blob: Blob) => new Uint8Array(await blob.arrayBuffer());
const field = (bytes: Uint8Array) => new TextDecoder().decode(bytes).split("\0")[0] ?? "";

export interface Ova {
  descriptor: string;
  /** Returns a file by the name that the descriptor gives it. */
  file: (name: string) => Blob;
}

/** Sizes from 8 GiB on are binary numbers with the highest bit set. Smaller ones are octal. */
function sizeOf(header: Uint8Array): number {
  const size = header.subarray(124, 136);
  if (size[0] === 0x80) return size.subarray(1).reduce((n, byte) => n * 256 + byte, 0);
  return parseInt(field(size), 8);
}

export async function readOva(archive: Blob): Promise<Ova> {
  const files = new Map<string, Blob>();
  let extended = "";
  for (let at = 0, n = 0; at + sector <= archive.size && n < maxFiles; n++) {
    const header = await bytesOf(archive.slice(at, at + sector));
    if (header[0] === 0) break;
    if (!field(header.subarray(257, 263)).startsWith("ustar")) throw new Error("The file is not an OVA.");
    const size = Number(/ size=(\d+)\n/.exec(extended)?.[1] ?? sizeOf(header));
    const name = / path=(.*)\n/.exec(extended)?.[1] ?? field(header.subarray(0, 100));
    const content = archive.slice(at + sector, at + sector + size);
    if (content.size !== size) throw new Error("The OVA is incomplete. Download or export it again.");
    const kind = field(header.subarray(156, 157));
    const more = kind === "x" || kind === "L" ? await content.slice(0, 4096).text() : "";
    extended = kind === "L" ? ` path=${more.split("\0")[0]}\n` : more;
    if (kind === "0" || kind === "") {
      const base = name.replace(/^.*\//, "");
      if (files.has(base)) throw new Error(`The OVA has two files named ${base}. ${useCommand}`);
      files.set(base, content);
    }
    at += sector + roundUp(size);
  }
  const descriptors = [...files].filter(([name]) => /\.ovf$/i.test(name) && !name.startsWith("._"));
  const descriptor = descriptors.length === 1 ? descriptors[0]?.[1] : undefined;
  if (!descriptor) throw new Error("The file is not an OVA with one OVF descriptor.");
  if (descriptor.size > maxDescriptorBytes)
    throw new Error(`The OVA's descriptor is too large. ${useCommand}`);
  const text = await bytesOf(descriptor);
  return {
    descriptor: new TextDecoder(text[0] === 0xff ? "utf-16le" : "utf-8").decode(text),
    file(name) {
      const found = files.get(name) ?? files.get(decodeURIComponent(name));
      if (!found) throw new Error(`The OVA has no file ${name}.`);
      return found;
    },
  };
}

/** A block of a disk. */
export interface Grain {
  offset: number;
  /** How many bytes of the file have been read. */
  read: number;
  data: Promise<Uint8Array<ArrayBuffer>>;
}

/** Checks the header of a VMDK, as VMware's "Virtual Disk Format 5.0" describes it. */
export async function readVmdkHeader(file: Blob) {
  const header = new DataView(await file.slice(0, sector).arrayBuffer());
  const compressedWithMarkers = 3 << 16;
  if (
    header.byteLength < sector ||
    header.getUint32(0, true) !== vmdkMagic ||
    (header.getUint32(8, true) & compressedWithMarkers) !== compressedWithMarkers
  ) {
    throw new Error(`A disk of the OVA is not a stream-optimized VMDK. ${useCommand}`);
  }
  const bytesAt = (offset: number) => Number(header.getBigUint64(offset, true)) * sector;
  const descriptor = await file.slice(bytesAt(28), bytesAt(28) + Math.min(bytesAt(36), 65536)).text();
  if (/^\s*parentFileNameHint\s*=\s*"[^"]/im.test(descriptor) || bytesAt(20) > maxGrainBytes) {
    throw new Error("A disk of the OVA holds only the changes to another disk, or is damaged.");
  }
  if (!(await isComplete(file, header))) {
    throw new Error("A disk of the OVA is incomplete. Download or export it again.");
  }
  return { bytes: bytesAt(12), grainBytes: bytesAt(20), start: bytesAt(64) };
}

/** VMware ends a VMDK with a copy of its header. QEMU lists the places of all blocks at the start instead. */
async function isComplete(file: Blob, header: DataView): Promise<boolean> {
  const wordsAt = async (at: number, count: number) => {
    const { buffer, length } = await bytesOf(file.slice(at, at + 4 * Math.min(count, windowBytes)));
    return new Uint32Array(buffer, 0, length >> 2);
  };
  const directory = header.getBigInt64(56, true);
  if (directory === -1n) return (await wordsAt(file.size - 2 * sector, 1))[0] === vmdkMagic;
  const perTable = header.getUint32(44, true);
  const grains = Number(header.getBigUint64(12, true)) / Number(header.getBigUint64(20, true));
  const tables = await wordsAt(Number(directory) * sector, Math.ceil(grains / perTable));
  for (const table of tables.filter(Boolean).reverse()) {
    const last = (await wordsAt(table * sector, perTable)).reduce((a, b) => Math.max(a, b), 0);
    if (last > 1) return (last + 1) * sector <= file.size; // 1 stands for a block of zeros.
  }
  return Number(header.getBigUint64(64, true)) * sector <= file.size;
}

/** Yields the blocks of a VMDK that end after an offset, in ascending order. */
export async function* grainsOf(file: Blob, from: number): AsyncGenerator<Grain> {
  const { bytes, grainBytes, start } = await readVmdkHeader(file);
  let chunk = new Uint8Array();
  let chunkAt = 0;
  let previous = -1;
  for (let at = start; at + sector <= file.size;) {
    if (chunkAt + chunk.length < Math.min(file.size, at + 2 * maxGrainBytes)) {
      [chunk, chunkAt] = [await bytesOf(file.slice(at, at + windowBytes)), at];
    }
    const marker = new DataView(chunk.buffer, at - chunkAt);
    const offset = Number(marker.getBigUint64(0, true)) * sector;
    const size = marker.getUint32(8, true);
    if (size === 0) {
      at += sector + offset; // A marker of metadata has its length in place of an offset.
      continue;
    }
    if (offset <= previous || offset >= bytes || 12 + size > marker.byteLength) {
      throw new Error(`A disk of the OVA is damaged, or its blocks are out of order. ${useCommand}`);
    }
    const compressed = chunk.subarray(at - chunkAt + 12, at - chunkAt + 12 + size);
    previous = offset;
    at += roundUp(12 + size);
    if (offset + grainBytes > from) {
      const data = inflate(compressed).then((all) => all.subarray(0, Math.min(grainBytes, bytes - offset)));
      data.catch(() => undefined); // The reader sees the failure when it awaits this block.
      yield { offset, read: at, data };
    }
  }
}

async function inflate(compressed: Uint8Array<ArrayBuffer>): Promise<Uint8Array<ArrayBuffer>> {
  const stream = new Blob([compressed]).stream().pipeThrough(new DecompressionStream("deflate"));
  try {
    return new Uint8Array(await new Response(stream).arrayBuffer());
  } catch {
    throw new Error("A disk of the OVA is damaged. Download or export it again.");
  }
}
