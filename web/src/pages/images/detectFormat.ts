// Guesses an image's format. The node inspects the data, and refuses it if the guess is wrong.

export interface Format {
  disk_format: string;
  container_format: string;
}

export const diskFormats = ["qcow2", "raw", "iso", "vmdk", "vhd", "vhdx", "vdi"];

const compressedName = /\.(gz|xz|bz2|zst)$/;
const compressionMagics = ["\x1f\x8b", "\xfd7zXZ\0", "BZh", "\x28\xb5\x2f\xfd"];

/** Each format's magic bytes and their offset. A negative offset counts from the end of the file. */
const diskMagics: [format: string, offset: number, magic: string][] = [
  ["qcow2", 0, "QFI\xfb"],
  ["vmdk", 0, "KDMV"],
  ["vhdx", 0, "vhdxfile"],
  ["vhd", 0, "conectix"],
  ["vhd", -512, "conectix"],
  ["vdi", 0x40, "\x7f\x10\xda\xbe"],
  ["iso", 0x8001, "CD001"],
  ["iso", 0x8001, "BEA01"],
];

/** In an archive, "raw" stands for any format of a hard disk. */
function archive(container_format: string, name: string): Format {
  return { container_format, disk_format: /\.iso(\.\w+)?$/i.test(name) ? "iso" : "raw" };
}

export async function formatOfFile(file: File): Promise<Format> {
  const has = async (offset: number, magic: string) => {
    const bytes = await file.slice(offset).slice(0, magic.length).arrayBuffer();
    return String.fromCharCode(...new Uint8Array(bytes)) === magic;
  };
  for (const magic of compressionMagics) if (await has(0, magic)) return archive("compressed", file.name);
  if (await has(257, "ustar")) return archive("ova", file.name);
  for (const [disk_format, offset, magic] of diskMagics) {
    if (await has(offset, magic)) return { disk_format, container_format: "bare" };
  }
  return { disk_format: "raw", container_format: "bare" };
}

/** Returns the last part of a URL's path. */
export function fileNameOf(url: string): string {
  return url.split(/[?#]/)[0]?.split("/").at(-1) ?? "";
}

/** Cloud images that are named ".img" are usually qcow2, so that is the default. */
export function formatOfName(fileName: string): Format {
  const name = fileName.toLowerCase();
  if (compressedName.test(name)) return archive("compressed", name);
  if (name.endsWith(".ova")) return archive("ova", name);
  const disk_format = diskFormats.find((format) => name.endsWith(`.${format}`)) ?? "qcow2";
  return { disk_format, container_format: "bare" };
}

export function withoutExtension(fileName: string): string {
  return fileName.replace(compressedName, "").replace(/\.(qcow2?|raw|img|iso|vmdk|vhdx?|vdi|ova)$/i, "");
}
