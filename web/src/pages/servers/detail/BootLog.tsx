import { useLayoutEffect, useRef } from "react";
import { readJson, request } from "../../../api/client";
import { Loaded, Section } from "../../../components";
import { printable } from "../../../format";
import { useLoad } from "../choices";
import { serverPath, type Server } from "../server";

async function loadLog(id: string): Promise<string> {
  const response = await request("POST", `${serverPath(id)}/action`, { body: { "os-getConsoleOutput": {} } });
  const { output } = await readJson<{ output: string }>(response);
  // The API removes the escape character from colour codes, and leaves the rest of them.
  return output.replace(/\r|\[[\d;]+m/g, "").replace(/[^\n\t]+/g, printable);
}

export function BootLog({ server }: { server: Server }) {
  const query = useLoad(["log", server.id], () => loadLog(server.id));
  return (
    <Section
      title="Boot log"
      description="The last 100 KiB that the guest wrote to its serial port on its present host. A move begins a new log."
    >
      <Loaded query={query}>
        {(text) =>
          text ? <Log text={text} /> : <div className="empty">The guest has written nothing yet.</div>
        }
      </Loaded>
    </Section>
  );
}

/** Follows the end of the text, unless the user has scrolled up. */
function Log({ text }: { text: string }) {
  const ref = useRef<HTMLPreElement>(null);
  const following = useRef(true);
  useLayoutEffect(() => {
    if (following.current) ref.current?.scrollTo(0, ref.current.scrollHeight);
  }, [text]);
  return (
    <pre
      ref={ref}
      className="panel server-log"
      role="group"
      aria-label="Boot log"
      tabIndex={0}
      onScroll={({ currentTarget: log }) => {
        following.current = log.scrollHeight - log.scrollTop - log.clientHeight < 20;
      }}
    >
      {text}
    </pre>
  );
}
