import { Fragment } from "react";
import { printable } from "../../format";
import "./protection.css";

/** A command in running text. Its lines break between words, and not after the dashes of a flag. */
export function Command({ text }: { text: string }) {
  return (
    <code className="protect-command">
      {printable(text)
        .split(" ")
        .map((word, i) => (
          <Fragment key={i}>
            {i > 0 && " "}
            <span>{word}</span>
          </Fragment>
        ))}
    </code>
  );
}
