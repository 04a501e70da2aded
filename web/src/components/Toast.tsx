import { remedyOf, type Remedy } from "../api/http";
import { refresh } from "../api/query";
import { currentSession, onSessionChange } from "../auth/session";
import { messageOf } from "../format";
import { Message } from "./Message";
import { createStore } from "./store";

interface Toast {
  id: number;
  text: string;
  tone: "good" | "neutral" | "bad";
  remedy: Remedy | undefined;
}

const toasts = createStore<Toast[]>([]);
const shownForMs = 5000;
const mostShown = 4;
let lastId = 0;

// The next user of the tab must not see these messages.
onSessionChange(() => currentSession() || toasts.set([]));

function dismiss(id: number) {
  toasts.set(toasts.get().filter((t) => t.id !== id));
}

/** Shows a short message. An error stays until it is dismissed. */
export function toast(text: string, tone: Toast["tone"] = "good", remedy?: Remedy): void {
  if (!currentSession()) return;
  const id = ++lastId;
  const others = toasts.get().filter((t) => t.text !== text);
  const all = [...others, { id, text, tone, remedy }];
  toasts.set(all.filter((t, i) => t.tone === "bad" || i >= all.length - mostShown));
  if (tone !== "bad") setTimeout(() => dismiss(id), shownForMs);
}

/** Makes a change that needs no form or confirmation, and reports how it went. */
export function perform(change: () => Promise<unknown>, success?: string): void {
  if (window.event instanceof MouseEvent && window.event.detail > 1) return; // A double click asks once.
  change()
    .then(() => success && toast(success))
    .catch((error: unknown) => toast(messageOf(error), "bad", remedyOf(error)))
    .finally(refresh);
}

export function Toasts() {
  return (
    <div className="toasts" role="status">
      {toasts.useValue().map((t) => (
        <div key={t.id} className={`toast ${t.tone}`}>
          <span>
            <Message text={t.text} remedy={t.remedy} />
          </span>
          <button
            type="button"
            className="button quiet small"
            aria-label="Dismiss"
            onClick={() => dismiss(t.id)}
          >
            ×
          </button>
        </div>
      ))}
    </div>
  );
}
