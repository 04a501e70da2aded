// Typing on a touch screen, whose keyboard appears only for a text field and reports edits instead of keys.

import { useRef, type ChangeEvent } from "react";
import { Button, toast } from "../../../components";
import type { NamedKey, Viewer } from "./viewer";

/** The keys that such a keyboard lacks. */
const extraKeys: [label: string, key: NamedKey | "\t", name: string][] = [
  ["Esc", "Escape", "Esc"],
  ["Tab", "\t", "Tab"],
  ["←", "ArrowLeft", "Left"],
  ["↑", "ArrowUp", "Up"],
  ["↓", "ArrowDown", "Down"],
  ["→", "ArrowRight", "Right"],
];

/** The field always has this to delete, or Backspace would not be reported. */
const filler = " ".repeat(64);

/** Returns the keys that turn one text into another. A keyboard may replace a whole word at once. */
function keysBetween(before: string, after: string): string[] {
  const [old, now] = [[...before], [...after]];
  const first = old.findIndex((character, i) => character !== now[i]);
  const same = first < 0 ? old.length : first;
  return [...old.slice(same).map(() => "Backspace"), ...now.slice(same)];
}

export function Keyboard({ viewer }: { viewer: Viewer }) {
  const sent = useRef(filler);
  const queue = useRef(Promise.resolve());
  const type = (key: string) => void (queue.current = queue.current.then(() => viewer.type(key)));
  const put = (field: HTMLTextAreaElement, text: string) => {
    field.value = sent.current = text;
    field.setSelectionRange(text.length, text.length);
  };
  const edited = ({ target }: ChangeEvent<HTMLTextAreaElement>) => {
    const keys = keysBetween(sent.current, target.value);
    const refusal = viewer.refusePaste?.(keys.filter((key) => key !== "Backspace").join(""));
    if (refusal) {
      toast(refusal, "bad");
      return put(target, sent.current);
    }
    keys.forEach(type);
    sent.current = target.value;
    if (target.value.endsWith("\n") || target.value.length < filler.length / 2) put(target, filler);
  };
  return (
    <div className="row console-keys">
      <textarea
        aria-label="Keys for the guest"
        autoFocus
        autoCapitalize="off"
        autoComplete="off"
        autoCorrect="off"
        spellCheck={false}
        onFocus={({ target }) => put(target, filler)}
        onBlur={({ target }) => put(target, "")}
        onSelect={({ currentTarget: field }) => void (field.selectionStart = field.value.length)}
        onChange={edited}
        placeholder="Tap here to type"
      />
      {extraKeys.map(([label, key, name]) => (
        // The field keeps the focus, and with it the keyboard.
        <Button
          key={key}
          small
          aria-label={name}
          onMouseDown={(e) => e.preventDefault()}
          onClick={() => type(key)}
        >
          {label}
        </Button>
      ))}
    </div>
  );
}
