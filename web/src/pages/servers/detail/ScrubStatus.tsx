import type { Schemas } from "../../../api/schemas";
import { Badge, Message, Time, type Tone } from "../../../components";
import { printable } from "../../../format";

const results: Record<string, [Tone, string]> = {
  clean: ["good", "Clean"],
  repaired: ["warn", "Repairing"],
  damaged: ["bad", "Damaged"],
  differs: ["bad", "Copies differ"],
};

/** The last comparison of a server's copies, and the one that is under way. */
export function ScrubStatus({ scrub: { last, state, percent, error } }: { scrub: Schemas["Scrub"] }) {
  const [tone, result] = results[last?.result ?? ""] ?? ["neutral", "Not scrubbed yet"];
  return (
    <>
      <Badge tone={tone}>{result}</Badge> {last && <Time value={last.ended} />}{" "}
      {state === "waiting" && <Badge tone="busy">Waiting</Badge>}
      {state === "running" && <Badge tone={error ? "warn" : "busy"}>Scrubbing, {percent} %</Badge>}
      {last?.note && (
        <div>
          It found that <Message text={printable(last.note)} />.
        </div>
      )}
      {error && (
        <div>
          It makes no progress: <Message text={printable(error)} />
        </div>
      )}
    </>
  );
}
