import { useEffect } from "react";
import { useLocation } from "react-router";
import { refresh } from "../api/query";
import { currentSession, onSessionChange } from "../auth/session";
import { messageOf } from "../format";
import { Button } from "./Button";
import { Message } from "./Message";
import { createStore } from "./store";

interface Toast {
  id: number;
  text: string;
  tone: "good" | "bad";
  at: number;
}

const toasts = createStore<Toast[]>([]);
const shownForMs = 5000;
/** An error that is this new when the page changes is about what led to the next page. */
const carriedOverMs = 1000;
const mostShown = 4;
let lastId = 0;

// The next user of the tab must not see these messages.
onSessionChange(() => currentSession() || toasts.set([]));

function dismiss(id: number) {
  toasts.set(toasts.get().filter((t) => t.id !== id));
}

/** Shows a short message. An error stays until it is dismissed or the user leaves the page. */
export function toast(text: string, tone: Toast["tone"] = "good"): void {
  if (!currentSession()) return;
  const id = ++lastId;
  const others = toasts.get().filter((t) => t.text !== text);
  toasts.set([...others, { id, text, tone, at: Date.now() }].slice(-mostShown));
  if (tone === "good") setTimeout(() => dismiss(id), shownForMs);
}

/** Makes a change that needs no form or confirmation, and reports how it went. */
export function perform(change: () => Promise<unknown>, success?: string): void {
  change()
    .then(() => success && toast(success))
    .catch((error: unknown) => toast(messageOf(error), "bad"))
    .finally(refresh);
}

export function Toasts() {
  const { pathname } = useLocation();
  useEffect(() => {
    toasts.set(toasts.get().filter((t) => t.tone === "good" || Date.now() - t.at < carriedOverMs));
  }, [pathname]);
  return (
    <div className="toasts" role="status">
      {toasts.useValue().map((t) => (
        <div key={t.id} className={`toast ${t.tone}`}>
          <span>
            <Message text={t.text} />
          </span>
          <Button variant="quiet" small aria-label="Dismiss" onClick={() => dismiss(t.id)}>
            ×
          </Button>
        </div>
      ))}
    </div>
  );
}
