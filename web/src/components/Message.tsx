import { Link } from "react-router";
import { useMentioned } from "../api/names";
import { plainWords } from "../api/plainWords";
import { useOptionalSession } from "../auth/session";

/** Ends a refusal that a server in the recycle bin causes. */
const recycleBinCommand = /: kilonova recycle-bin (?:erase|restore)(?: [\da-f-]{36})+$/;

/** Shows a message of the API in plain words: IDs become names, and a quota's error links to the quotas. */
export function Message({ text }: { text: string }) {
  if (!recycleBinCommand.test(text)) return <PlainMessage text={text} />;
  return (
    <>
      <PlainMessage text={text.replace(recycleBinCommand, ".")} />{" "}
      <Link to="/recycle-bin" target="_blank">
        Open the recycle bin.
      </Link>
    </>
  );
}

function PlainMessage({ text: message }: { text: string }) {
  const session = useOptionalSession();
  const { text, overQuota } = plainWords(message, useMentioned(session ? message : ""));
  if (!overQuota || !session) return text;
  // A new tab keeps the form that was refused.
  return (
    <>
      {text}{" "}
      {session.roles.includes("admin") ? (
        <Link to={`/projects/${session.project.id}`} target="_blank">
          Raise the quota.
        </Link>
      ) : (
        <>
          An administrator can raise it.{" "}
          <Link to="/" target="_blank">
            See the quotas.
          </Link>
        </>
      )}
    </>
  );
}
