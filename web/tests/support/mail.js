// A mail server for the tests of mail destinations.

import { once } from "node:events";
import net from "node:net";
import readline from "node:readline";

/**
 * Starts an SMTP server without TLS, which ends with the test t. It refuses the user "unknown", and
 * records the recipients and the lines of the mail that it accepts.
 */
export async function startMailServer(t, host) {
  const recipients = [];
  const lines = [];
  const server = net.createServer((socket) => {
    const reply = (text) => socket.write(`${text}\r\n`);
    let inMessage = false;
    const read = (line) => {
      const [, recipient] = line.match(/^RCPT TO:<(.*)>/) ?? [];
      if (inMessage) {
        lines.push(line);
        inMessage = line !== ".";
        if (!inMessage) reply("250 accepted");
      } else if (line === "DATA") {
        inMessage = true;
        reply("354 continue");
      } else if (line === "QUIT") {
        socket.end("221 bye\r\n");
      } else if (recipient?.startsWith("unknown@")) {
        reply("550 no such user");
      } else {
        if (recipient) recipients.push(recipient);
        reply("250 ok");
      }
    };
    readline
      .createInterface({ input: socket })
      .on("line", read)
      .on("error", () => socket.destroy());
    reply("220 ready");
  });
  await once(server.listen(0, host), "listening");
  t.after(() => server.close());
  return { address: `${host}:${server.address().port}`, recipients, lines };
}
