// What the console page needs from noVNC and from xterm.js.

export type ConsoleKind = "vnc" | "serial";

/** The keys without a character that the Keyboard button offers, by their names in a KeyboardEvent. */
export type NamedKey = "Backspace" | "Escape" | "ArrowLeft" | "ArrowUp" | "ArrowDown" | "ArrowRight";

/** Shows a console in an element. It outlives the connections. */
export interface Viewer {
  /** Takes over a socket that is still connecting, in place of the previous one. */
  attach(socket: WebSocket): void;
  /** Returns why the text cannot be pasted, if it cannot. */
  refusePaste?(text: string): string | undefined;
  /** A viewer that types the text reports how many characters are left, and stops at the signal. */
  paste(text: string, signal: AbortSignal, progress: (left: number) => void): Promise<void>;
  /** Types one character, or a NamedKey. It returns once the guest can take the next. */
  type(key: string): Promise<void>;
  /** Keys that the browser or the operating system would take for itself. */
  specialKeys: { label: string; send: () => void }[];
  focus(): void;
  dispose(): void;
}
