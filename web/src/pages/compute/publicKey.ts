// Reads SSH public keys in the forms in which people save and paste them.

const maxBytes = 64 * 1024;

/** Decodes a key file. Windows PowerShell writes UTF-16 with a byte order mark. */
export async function readKeyFile(file: File): Promise<string> {
  if (file.size > maxBytes) throw new Error("The file is larger than 64 KiB, so it is not a public key.");
  const data = new Uint8Array(await file.arrayBuffer());
  const encoding = data[0] === 0xff ? "utf-16le" : data[0] === 0xfe ? "utf-16be" : "utf-8";
  return new TextDecoder(encoding).decode(data);
}

/** Converts the format of RFC 4716, which PuTTYgen saves. */
function fromRfc4716(text: string): string {
  const lines = text.replaceAll("\\\n", "").split("\n");
  const end = lines.findIndex((line) => line.startsWith("---- END"));
  const body = lines
    .slice(1, end)
    .filter((line) => !line.includes(":"))
    .join("");
  if (end !== lines.length - 1 || !/^([A-Za-z0-9+/]{4})+([A-Za-z0-9+/]{2}(==|[A-Za-z0-9+/]=))?$/.test(body)) {
    throw new Error("The text is not one complete SSH2 public key.");
  }
  // The key begins with the name of its type, after four bytes that give the name's length.
  const blob = atob(body);
  const comment = lines.map((line) => /^Comment:\s*"?(.*?)"?$/i.exec(line)?.[1]).find(Boolean);
  return [blob.slice(4, 4 + blob.charCodeAt(3)), body, comment].filter(Boolean).join(" ");
}

/** Returns the key in OpenSSH's format. It refuses a private key, so that it never leaves the browser. */
export function openSshKey(input: string): string {
  if (/PRIVATE KEY|PuTTY-User-Key-File/.test(input)) {
    throw new Error(
      "This is a private key. Keep it secret, and give the public key, whose file name ends in .pub.",
    );
  }
  const lines = input.split(/[\r\n]+/).map((line) => line.replaceAll("\u00a0", " ").trim());
  const text = lines.filter(Boolean).join("\n");
  if (!text) throw new Error("Paste a public key, or choose its file.");
  if (text.startsWith("---- BEGIN SSH2 PUBLIC KEY")) return fromRfc4716(text);
  if (!/^(ssh|ecdsa|sk)-/m.test(text))
    throw new Error('This is not an SSH public key. One begins with its type, such as "ssh-ed25519".');
  return text;
}
