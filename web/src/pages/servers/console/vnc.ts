// The graphical console, drawn by noVNC. Neither side gets access to the other's clipboard.

import RFB from "@novnc/novnc";
import type { NamedKey, Viewer } from "./viewer";

/** An X11 keysym, and the name of the physical key. */
type Key = [keysym: number, code: string | null];

const ctrl: Key = [0xffe3, "ControlLeft"];
const alt: Key = [0xffe9, "AltLeft"];
const shift: Key = [0xffe1, "ShiftLeft"];
const tab: Key = [0xff09, "Tab"];
const enter: Key = [0xff0d, "Enter"];

const combinations: [string, Key[]][] = [
  ["Ctrl+Alt+Del", [ctrl, alt, [0xffff, "Delete"]]],
  ["Ctrl+Alt+Backspace", [ctrl, alt, [0xff08, "Backspace"]]],
  ...[1, 2, 3, 4, 5, 6, 7].map((n): [string, Key[]] => [
    `Ctrl+Alt+F${n}`,
    [ctrl, alt, [0xffbd + n, `F${n}`]],
  ]),
  ["Alt+Tab", [alt, tab]],
  ["Alt+F4", [alt, [0xffc1, "F4"]]],
  ["Ctrl+W", [ctrl, [0x77, "KeyW"]]],
  ["Ctrl+]", [ctrl, [0x5d, "BracketRight"]]],
  ["Escape", [[0xff1b, "Escape"]]],
  ["Windows key", [[0xffeb, "MetaLeft"]]],
];

const keysyms: Record<NamedKey, number> = {
  Backspace: 0xff08,
  Escape: 0xff1b,
  ArrowLeft: 0xff51,
  ArrowUp: 0xff52,
  ArrowRight: 0xff53,
  ArrowDown: 0xff54,
};

const maxPasteLength = 2000;

/** QEMU passes on one key event every 10 ms, and drops events when too many wait. */
const msPerKey = 25;

/** Returns the keys that type a NamedKey, or an ASCII character in the US layout. */
function keysFor(character: string, capsLock: boolean): Key[] {
  if (character in keysyms) return [[keysyms[character as NamedKey], character]];
  if (character === "\n") return [enter];
  if (character === "\t") return [tab];
  const key: Key = [character.charCodeAt(0), null];
  const shifted = /[A-Z~!@#$%^&*()_+{}|:"<>?]/.test(character);
  const inverted = capsLock && /[a-z]/i.test(character);
  return shifted === inverted ? [key] : [shift, key];
}

export function createViewer(element: HTMLElement): Viewer {
  let rfb: RFB | undefined;
  let takeFocus = true;
  const focus = () => rfb?.focus({ preventScroll: true });
  const press = (keys: Key[]) => {
    for (const key of keys) rfb?.sendKey(...key, true);
    for (const key of keys.toReversed()) rfb?.sendKey(...key, false);
  };
  const type = async (key: string) => {
    const keys = keysFor(key, !!rfb?._remoteCapsLock);
    press(keys);
    await new Promise((resolve) => setTimeout(resolve, keys.length * msPerKey));
  };
  return {
    type,
    attach(socket) {
      const session = new RFB(element, socket);
      rfb = session;
      session.scaleViewport = true;
      session.background = "transparent";
      // noVNC's canvas takes the focus only from the mouse, and has no name.
      const canvas = element.querySelector("canvas");
      if (canvas)
        Object.assign(canvas, { tabIndex: 0, role: "application", ariaLabel: "Screen of the server" });
      session.addEventListener("connect", () => {
        // Removing the previous canvas leaves the focus on the body.
        if (takeFocus || document.activeElement === document.body) focus();
        takeFocus = false;
      });
      session.addEventListener("disconnect", () => {
        if (rfb === session) rfb = undefined;
      });
    },
    refusePaste(text) {
      const [other] = /[^\n\t -~]/u.exec(text) ?? [];
      if (other)
        return `The US keyboard layout has no key for "${other}". Use the serial console for such text.`;
      if (text.length > maxPasteLength) return `The text is longer than ${maxPasteLength} characters.`;
    },
    async paste(text, signal, progress) {
      const session = rfb;
      for (const [i, character] of [...text].entries()) {
        if (signal.aborted) return;
        progress(text.length - i);
        if (!rfb || rfb !== session) throw new Error("The console closed before all of the text was typed.");
        await type(character);
      }
    },
    specialKeys: combinations.map(([label, keys]) => ({ label, send: () => press(keys) })),
    focus,
    dispose: () => rfb?.disconnect(),
  };
}
