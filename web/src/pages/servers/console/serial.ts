// The serial console, drawn by xterm.js.

import { FitAddon } from "@xterm/addon-fit";
import { Terminal } from "@xterm/xterm";
import "@xterm/xterm/css/xterm.css";
import { redirectInlineStyles } from "./inlineStyles";
import type { NamedKey, Viewer } from "./viewer";

const specialKeys = {
  "Ctrl+C": "\x03",
  "Ctrl+D": "\x04",
  "Ctrl+N": "\x0e",
  "Ctrl+T": "\x14",
  "Ctrl+W": "\x17",
  "Ctrl+Z": "\x1a",
  "Ctrl+]": "\x1d",
  Escape: "\x1b",
  Tab: "\t",
};

const sequences: Record<NamedKey | "\n", string> = {
  "\n": "\r",
  Backspace: "\x7f",
  Escape: "\x1b",
  ArrowUp: "\x1b[A",
  ArrowDown: "\x1b[B",
  ArrowRight: "\x1b[C",
  ArrowLeft: "\x1b[D",
};

/** The number of the control sequence that turns text into a hyperlink. */
const hyperlinkSequence = 8;

export function createViewer(element: HTMLElement): Viewer {
  const terminal = new Terminal({
    fontFamily: getComputedStyle(element).getPropertyValue("--mono"),
    fontSize: 14,
    scrollback: 5000,
    theme: { background: "#000000", foreground: "#e7e9f0" },
  });
  // The guest's output stays text. Without an addon, xterm.js already ignores requests for the clipboard.
  terminal.parser.registerOscHandler(hyperlinkSequence, () => true);
  const fit = new FitAddon();
  terminal.loadAddon(fit);
  const removeStyles = redirectInlineStyles(() => terminal.open(element));
  terminal.focus();
  const resizes = new ResizeObserver(() => fit.fit());
  resizes.observe(element);

  let socket: WebSocket | undefined;
  const send = (text: string) => {
    if (socket?.readyState === WebSocket.OPEN) socket.send(new TextEncoder().encode(text));
  };
  terminal.onData(send);

  return {
    attach(next) {
      socket = next;
      next.addEventListener("message", ({ data }: MessageEvent<ArrayBuffer>) =>
        terminal.write(new Uint8Array(data)),
      );
    },
    async paste(text) {
      if (socket?.readyState !== WebSocket.OPEN) throw new Error("The console is not connected.");
      terminal.paste(text);
    },
    async type(key) {
      const text = key in sequences ? sequences[key as NamedKey] : key;
      send(terminal.modes.applicationCursorKeysMode ? text.replace("\x1b[", "\x1bO") : text);
    },
    specialKeys: Object.entries(specialKeys).map(([label, text]) => ({ label, send: () => send(text) })),
    focus: () => terminal.focus(),
    dispose() {
      resizes.disconnect();
      terminal.dispose();
      removeStyles();
    },
  };
}
