// A mail server for the tests of mail destinations.

import { once } from "node:events";
import net from "node:net";
import readline from "node:readline";
import tls from "node:tls";

/**
 * Starts an SMTP server, which ends with the test t. It refuses the user "unknown", and records the
 * recipients and the lines of the mail that it accepts. With a certificate and its key, it offers
 * STARTTLS, and then records logins.
 */
export async function startMailServer(t, host, { certificate, key } = {}) {
  const recipients = [];
  const lines = [];
  const logins = [];
  const serve = (socket) => {
    const reply = (text) => socket.write(`${text}\r\n`);
    let inMessage = false;
    const read = (line) => {
      const [, recipient] = line.match(/^RCPT TO:<(.*)>/) ?? [];
      if (inMessage) {
        lines.push(line);
        inMessage = line !== ".";
        if (!inMessage) reply("250 accepted");
      } else if (line.startsWith("EHLO") && key) {
        reply(`250-ok\r\n250 ${socket.encrypted ? "AUTH PLAIN" : "STARTTLS"}`);
      } else if (line === "STARTTLS") {
        reader.close();
        reply("220 ready");
        serve(new tls.TLSSocket(socket, { isServer: true, cert: certificate, key }));
      } else if (line.startsWith("AUTH PLAIN ")) {
        logins.push(atob(line.split(" ")[2]).split("\0").slice(1));
        reply("235 accepted");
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
    const reader = readline
      .createInterface({ input: socket })
      .on("line", read)
      .on("error", () => socket.destroy());
    if (!socket.encrypted) reply("220 ready");
  };
  const server = net.createServer(serve);
  await once(server.listen(0, host), "listening");
  t.after(() => server.close());
  return { address: `${host}:${server.address().port}`, recipients, lines, logins };
}
