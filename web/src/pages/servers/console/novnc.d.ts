// The part of noVNC's API that the VNC console uses. The package has no types of its own.

declare module "@novnc/novnc" {
  export default class RFB extends EventTarget {
    constructor(target: HTMLElement, channel: WebSocket);
    scaleViewport: boolean;
    background: string;
    /** The guest's Caps Lock, or null if that is unknown. noVNC has no public way to read it. */
    readonly _remoteCapsLock: boolean | null;
    /** Without "down", the key is pressed and released. "code" is a KeyboardEvent.code. */
    sendKey(keysym: number, code: string | null, down?: boolean): void;
    focus(options?: FocusOptions): void;
    disconnect(): void;
  }
}
