import { ClipboardPaste, Keyboard as KeyboardIcon, Maximize } from "lucide-react";
import { useEffect, useRef, useState, type KeyboardEvent, type ReactNode } from "react";
import {
  Badge,
  Button,
  FormDialog,
  Menu,
  Notice,
  openDialog,
  perform,
  TextAreaField,
  toast,
  type FormValues,
  type Tone,
} from "../../../components";
import { count, messageOf } from "../../../format";
import { CdButton } from "../detail/Drives";
import { isPoweredOn, type Server } from "../server";
import { keepConnected, type ConnectionState } from "./connection";
import { Keyboard } from "./Keyboard";
import type { ConsoleKind, Viewer } from "./viewer";
import "./console.css";

async function loadViewer(kind: ConsoleKind): Promise<(element: HTMLElement) => Viewer> {
  return (kind === "vnc" ? await import("./vnc") : await import("./serial")).createViewer;
}

const tones: Record<ConnectionState["phase"], Tone> = {
  connecting: "busy",
  connected: "good",
  reconnecting: "warn",
  failed: "bad",
};

function useConsole(server: Server, kind: ConsoleKind) {
  const screen = useRef<HTMLDivElement>(null);
  const [viewer, setViewer] = useState<Viewer>();
  const [state, setState] = useState<ConnectionState>({ phase: "connecting" });
  const running = isPoweredOn(server);

  useEffect(() => {
    let created: Viewer | undefined;
    let left = false;
    loadViewer(kind)
      .then((create) => {
        if (left || !screen.current) return;
        created = create(screen.current);
        setViewer(created);
      })
      .catch((error: unknown) =>
        setState({
          phase: "failed",
          reason: `The console did not load. Reload the page. ${messageOf(error)}`,
        }),
      );
    return () => {
      left = true;
      created?.dispose();
    };
  }, [kind]);

  useEffect(() => {
    if (!viewer || !running) return;
    const stop = new AbortController();
    void keepConnected(server.id, kind, viewer, stop.signal, setState);
    return () => stop.abort();
  }, [server.id, kind, viewer, running]);

  return { screen, viewer, state, running };
}

/** Returns key handlers that call leave after Ctrl+]. They wait until the guest has seen Ctrl go up. */
function useLeaveKey(leave: () => void) {
  const pressed = useRef(false);
  return {
    onKeyDownCapture(event: KeyboardEvent) {
      // AltGr, which some layouts need for "]", is reported as Ctrl and Alt.
      if (!event.ctrlKey || event.altKey || (event.key !== "]" && event.code !== "BracketRight")) return;
      event.preventDefault();
      event.stopPropagation();
      pressed.current = true;
    },
    onKeyUpCapture(event: KeyboardEvent) {
      if (!pressed.current || event.ctrlKey) return;
      pressed.current = false;
      leave();
    },
  };
}

function useFullScreen() {
  const frame = useRef<HTMLDivElement>(null);
  const [full, setFull] = useState(false);
  useEffect(() => {
    const follow = () => setFull(!!document.fullscreenElement);
    document.addEventListener("fullscreenchange", follow);
    return () => document.removeEventListener("fullscreenchange", follow);
  }, []);
  const toggle = async () => (full ? document.exitFullscreen() : frame.current?.requestFullscreen());
  return { frame, full, toggle };
}

/** Runs one paste at a time. */
function usePaste() {
  const [pasting, setPasting] = useState<{ left: number; stop: AbortController }>();
  const start = async (viewer: Viewer, text: string) => {
    const stop = new AbortController();
    await viewer
      .paste(text, stop.signal, (left) => setPasting({ left, stop }))
      .finally(() => setPasting(undefined));
    setTimeout(viewer.focus);
  };
  return { pasting, start };
}

function openPasteDialog(
  viewer: Viewer,
  kind: ConsoleKind,
  start: (viewer: Viewer, text: string) => Promise<void>,
) {
  const paste = async (values: FormValues) => {
    const text = values.raw("text");
    const refusal = viewer.refusePaste?.(text);
    if (refusal) throw new Error(refusal);
    start(viewer, text).catch((error: unknown) => toast(messageOf(error), "bad"));
  };
  openDialog(
    <FormDialog title="Paste into the console" submitLabel="Send" onSubmit={paste}>
      <TextAreaField
        label="Text"
        name="text"
        required
        hint={kind === "vnc" && "The text is typed key by key. The guest must use the US keyboard layout."}
      />
    </FormDialog>,
  );
}

interface ConsoleProps {
  server: Server;
  kind: ConsoleKind;
  /** Links to the other consoles. */
  choice?: ReactNode;
}

export function Console({ server, kind, choice }: ConsoleProps) {
  const [typing, setTyping] = useState(false);
  const { screen, viewer, state, running } = useConsole(server, kind);
  const { frame, full, toggle } = useFullScreen();
  const { pasting, start } = usePaste();
  const exit = useRef<HTMLButtonElement>(null);
  const leaveKey = useLeaveKey(() => exit.current?.focus());
  const live = running && state.phase === "connected" ? viewer : undefined;
  const keys = viewer?.specialKeys.map(({ label, send }) => ({
    label,
    disabled: !live && "The console is not connected.",
    run: () => {
      send();
      viewer.focus();
    },
  }));
  return (
    <div ref={frame} className="console">
      <div className="row console-tools">
        {choice}
        <span className="console-state" aria-live="polite">
          {running ? <Badge tone={tones[state.phase]}>{state.phase}</Badge> : <Badge>not running</Badge>}
        </span>
        <CdButton server={server} />
        <Button disabled={!live} aria-pressed={typing} onClick={() => setTyping(!typing)}>
          <KeyboardIcon /> Keyboard
        </Button>
        <Button disabled={!live || !!pasting} onClick={() => live && openPasteDialog(live, kind, start)}>
          <ClipboardPaste /> Paste
        </Button>
        <Menu label="Special keys" actions={keys ?? []}>
          Send keys
        </Menu>
        <Button ref={exit} onClick={() => perform(() => toggle().then(viewer?.focus))}>
          <Maximize /> {full ? "Exit full screen" : "Full screen"}
        </Button>
      </div>
      {!running && <Notice>The server is not running. The console connects when it starts.</Notice>}
      {running && state.reason && (
        <Notice tone={tones[state.phase]}>
          {state.reason} {state.phase === "reconnecting" && "Trying again…"}
        </Notice>
      )}
      {pasting && (
        <Notice
          tone="busy"
          action={
            <Button small onClick={() => pasting.stop.abort()}>
              Stop pasting
            </Button>
          }
        >
          Typing the text: {count(pasting.left, "character")} left.
        </Notice>
      )}
      <div ref={screen} className={`console-screen ${kind}`} {...leaveKey} />
      {typing && viewer && <Keyboard viewer={viewer} />}
      <p className="muted">
        <kbd>Ctrl+]</kbd> moves the keyboard focus out of the console.
        {kind === "serial" && " Press Enter for a prompt. The serial port serves one viewer at a time."}
      </p>
    </div>
  );
}
