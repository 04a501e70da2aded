import { createContext, useContext, type ComponentType } from "react";
import type { Remedy } from "../api/http";
import { anyId, useMentioned, type Found } from "../api/names";
import { useOptionalSession } from "../auth/session";
import { bytes, goDuration, nameOf } from "../format";

/** Supplies the button for a remedy. It opens the pages' dialogs, which components cannot import. */
export const RemedyButtonContext = createContext<ComponentType<{ remedy: Remedy }>>(() => null);

/** A command or a flag in parentheses only says how the command line does what the sentence says. */
const aside = / \((?:--|`?kilonova )[^)]*\)/g;

/** Any other command or flag. Only stored sentences and refusals without a plain text have them. */
const code = /(`[^`]+`|'kilonova [^']+'|"kilonova [^"]+"|(?<= )--[a-z][a-z-]*)/;

const reference = new RegExp(`\\b[Ii]nstance (?=${anyId.source})`, "g");

/** Shows the values in a text as the rest of the UI does. Names go in last, so that they stay as they are. */
function withValues(text: string, mentioned: Found[]): string {
  return text
    .replace(/\b(?:\d+h)?\d+m[\d.]+s\b/g, goDuration)
    .replace(/\b(\d+) bytes\b/g, (_, n: string) => bytes(Number(n)))
    .replaceAll("<target>", "[target]") // Faults of backups hide the location.
    .replace(/(?<=")auto_allocated_\w+(?=")/g, (name) => nameOf({ id: name, name }))
    .replace(reference, (word) => (word.startsWith("I") ? "Server " : "server "))
    .replace(anyId, (id) => {
      const object = mentioned.find((found) => found.id === id);
      return object?.name ? `“${nameOf(object)}”` : id;
    });
}

/**
 * Shows a message of the API, with the button for its remedy. It formats IDs, sizes, durations and
 * commands, and knows no sentence: the API words those.
 */
export function Message({ text, remedy }: { text: string; remedy?: Remedy | undefined }) {
  const mentioned = useMentioned(useOptionalSession() ? text : "");
  const RemedyButton = useContext(RemedyButtonContext);
  return (
    <>
      {text
        .replace(aside, "")
        .split(code)
        .map((part, i) =>
          i % 2 === 0 ? (
            withValues(part, mentioned)
          ) : (
            <code key={i} className="quoted">
              {part.replace(/^[`'"]|[`'"]$/g, "")}
            </code>
          ),
        )}
      {remedy && (
        <span className="remedy">
          <RemedyButton remedy={remedy} />
        </span>
      )}
    </>
  );
}
